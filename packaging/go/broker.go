// Package leveret gives each test a message broker in memory, with a record, a clock and faults.
//
//	mq := leveret.Start(t, leveret.Options{Strict: true})
//	placeOrder(mq.URL)
//	mq.Expect(1, leveret.Filter{Where: leveret.Fields{"kind": "publish", "exchange": "orders"}})
//
// A call that fails ends the test with Fatalf, so only the test's goroutine may make one.
package leveret

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"os"
	"time"
	"unicode/utf8"
)

const defaultTimeout = 5 * time.Second

// T is the part of testing.TB that a broker uses.
type T interface {
	Helper()
	Cleanup(func())
	Failed() bool
	Skipped() bool
	Logf(format string, arguments ...any)
	Errorf(format string, arguments ...any)
	Fatalf(format string, arguments ...any)
}

// Broker is the broker of one test.
type Broker struct {
	// URL is the AMQP URL of the first node.
	URL     string `json:"amqp_url"`
	SQSURL  string `json:"sqs_url"`
	HTTPURL string `json:"http_url"`
	Token   string `json:"token"`
	Vhost   string `json:"vhost"`
	// A URL of STOMP or MQTT is empty if the options turn its listener off.
	STOMPURL    string `json:"stomp_url"`
	WebSTOMPURL string `json:"web_stomp_url"`
	MQTTURL     string `json:"mqtt_url"`
	WebMQTTURL  string `json:"web_mqtt_url"`
	// CAFile is empty without Options.TLS.
	CAFile string  `json:"ca_file"`
	Nodes  []*Node `json:"nodes"`
	// Timeout limits each wait, in real time. It is five seconds at first.
	Timeout time.Duration `json:"-"`

	t T
}

// Node is one node of a broker. It keeps its ports and its store while it is down.
type Node struct {
	Index  int    `json:"index"`
	URL    string `json:"amqp_url"`
	SQSURL string `json:"sqs_url"`
	CtlDir string `json:"ctl_dir"`
	// A URL of STOMP or MQTT is empty if the options turn its listener off.
	STOMPURL    string `json:"stomp_url"`
	WebSTOMPURL string `json:"web_stomp_url"`
	MQTTURL     string `json:"mqtt_url"`
	WebMQTTURL  string `json:"web_mqtt_url"`

	broker *Broker
}

// Start returns when clients can connect. The broker ends with the test. It then fails the test if
// a fault rule has not fired as often as it asks for, and logs its report if the test has failed.
func Start(t T, options Options) *Broker {
	t.Helper()
	broker := &Broker{Timeout: defaultTimeout, t: t}
	end, err := start(options, broker)
	if err != nil {
		t.Fatalf("%v", err)
	}
	for _, node := range broker.Nodes {
		node.broker = broker
	}
	t.Cleanup(func() {
		if !t.Failed() && !t.Skipped() {
			if err := broker.Call("POST", "/test/verify", nil, nil); err != nil {
				t.Errorf("%v", err)
			}
		}
		if t.Failed() {
			t.Logf("%s", broker.Report())
		}
		// The log of a test that passes is hidden, and warnings must not be.
		if output := end(); options.Log {
			t.Logf("%s", output)
		} else {
			fmt.Fprint(os.Stderr, output)
		}
	})
	return broker
}

func (broker *Broker) must(method, path string, body, reply any) {
	broker.t.Helper()
	if err := broker.Call(method, path, body, reply); err != nil {
		broker.t.Fatalf("%s %s: %v", method, path, err)
	}
}

// Define imports a value that has the format of a definitions file.
func (broker *Broker) Define(definitions any) {
	broker.t.Helper()
	broker.must("POST", "/api/definitions", definitions, nil)
}

// Publish publishes a persistent message, and returns whether it has reached a queue.
func (broker *Broker) Publish(exchange, routingKey string, body []byte, properties Fields) bool {
	broker.t.Helper()
	if exchange == "" {
		exchange = "amq.default"
	}
	path := "/api/exchanges/" + url.PathEscape(broker.Vhost) + "/" + url.PathEscape(exchange)
	var reply struct{ Routed bool }
	broker.must("POST", path+"/publish", Fields{
		"routing_key":      routingKey,
		"properties":       Fields{"delivery_mode": 2}.with(properties),
		"payload":          base64.StdEncoding.EncodeToString(body),
		"payload_encoding": "base64",
	}, &reply)
	return reply.Routed
}

// Messages returns the queue's first ready messages, at most count of them. It changes nothing.
func (broker *Broker) Messages(queue string, count int) []Message {
	broker.t.Helper()
	var reply struct{ Messages []Event }
	broker.must("POST", "/test/messages", broker.waiting("queue", queue, "count", count), &reply)
	messages := []Message{}
	for _, one := range reply.Messages {
		messages = append(messages, one.Message)
	}
	return messages
}

// WaitForConsumer waits until the queue has count consumers.
func (broker *Broker) WaitForConsumer(queue string, count int) {
	broker.t.Helper()
	broker.must("POST", "/test/consumers", broker.waiting("queue", queue, "count", count), nil)
}

// Events returns the recorded events that match, oldest first.
func (broker *Broker) Events(filter Filter) []Event {
	broker.t.Helper()
	return broker.find(0, filter)
}

// Expect waits until count events match, past ones included, and returns all that do. A count of 0
// fails if an event matches now, or within a Timeout that the test has changed.
func (broker *Broker) Expect(count int, filter Filter) []Event {
	broker.t.Helper()
	if count == 0 {
		none := Fields{"expects_none": true}
		if broker.Timeout == defaultTimeout {
			none["timeout_ms"] = 0
		}
		filter.Where = none.with(filter.Where)
	}
	found := broker.find(count, filter)
	if count == 0 && len(found) > 0 {
		broker.t.Fatalf("expected no event, but %d match", len(found))
	}
	return found
}

// The broker cannot run a predicate, so each round asks it for the missing number of events.
func (broker *Broker) find(count int, filter Filter) []Event {
	broker.t.Helper()
	deadline := time.Now().Add(broker.Timeout)
	query := broker.waiting("count", count).with(filter.Where)
	// JSON would turn bytes into base64, which matches no body.
	if body, isBytes := query["body"].([]byte); isBytes {
		if !utf8.Valid(body) {
			broker.t.Fatalf("a body that is not UTF-8 needs a Predicate")
		}
		query["body"] = string(body)
	}
	found := []Event{}
	for {
		var reply struct {
			Events []Event
			Last   int
		}
		broker.must("POST", "/test/events", query, &reply)
		for _, event := range reply.Events {
			if filter.Predicate == nil || filter.Predicate(event) {
				found = append(found, event)
			}
		}
		if len(found) >= count {
			return found
		}
		left := time.Until(deadline).Milliseconds()
		if left <= 0 {
			broker.t.Fatalf("%d of %d expected events satisfy the predicate", len(found), count)
		}
		query = query.with(
			Fields{"after": reply.Last, "count": count - len(found), "timeout_ms": left})
	}
}

// Published returns the messages that were published to the exchange, or through the default
// exchange to the queue of that name.
func (broker *Broker) Published(name string) []Message {
	broker.t.Helper()
	messages := []Message{}
	for _, event := range broker.Events(Filter{Where: Fields{"kind": "publish", "known_name": name}}) {
		if event.Exchange == name || (event.Exchange == "" && event.RoutingKey == name) {
			messages = append(messages, event.Message)
		}
	}
	return messages
}

// Settle waits until consumers have acknowledged everything that they can receive.
func (broker *Broker) Settle(options Settling) {
	broker.t.Helper()
	broker.must("POST", "/test/settle", options.request(broker.Timeout), nil)
}

// Advance moves the clock of messages and queues.
func (broker *Broker) Advance(duration time.Duration) {
	broker.t.Helper()
	broker.must("POST", "/test/clock", broker.waiting("advance_ms", duration.Milliseconds()), nil)
}

// AdvanceAndSettle also settles before the first deadline on the way, and after each one.
func (broker *Broker) AdvanceAndSettle(duration time.Duration, options Settling) {
	broker.t.Helper()
	step := Fields{"advance_ms": duration.Milliseconds(), "settle": true}
	broker.must("POST", "/test/clock", options.request(broker.Timeout).with(step), nil)
}

// Freeze stops the clock, so that only Advance moves it, or lets it run again.
func (broker *Broker) Freeze(frozen bool) {
	broker.t.Helper()
	broker.must("POST", "/test/clock", Fields{"freeze": frozen}, nil)
}

// Fault adds a rule, and returns the function that releases it.
func (broker *Broker) Fault(action string, rule Fields) (release func()) {
	broker.t.Helper()
	var reply struct{ ID int }
	broker.must("POST", "/test/faults", rule.with(Fields{"do": action}), &reply)
	return func() {
		broker.t.Helper()
		broker.must("DELETE", fmt.Sprintf("/test/faults/%d", reply.ID), nil, nil)
	}
}

// Verify fails if a rule has not fired as often as it asks for.
func (broker *Broker) Verify() {
	broker.t.Helper()
	broker.must("POST", "/test/verify", nil, nil)
}

// LeaderOf waits until a reachable node leads or owns the queue.
func (broker *Broker) LeaderOf(queue string) *Node {
	broker.t.Helper()
	var reply struct{ Node int }
	broker.must("POST", "/test/leader", broker.waiting("queue", queue), &reply)
	return broker.Nodes[reply.Node]
}

// Heal restores all links between the nodes.
func (broker *Broker) Heal() {
	broker.t.Helper()
	broker.must("POST", "/test/heal", nil, nil)
}

// Reset empties the queues, the record and the rules. Definitions and connections stay.
func (broker *Broker) Reset() {
	broker.t.Helper()
	broker.must("POST", "/test/reset", Fields{"verify": true}, nil)
}

// Report returns the last events and the queues as text, or the reason why it cannot.
func (broker *Broker) Report() string {
	var reply struct{ Text string }
	if err := broker.Call("GET", "/test/report", nil, &reply); err != nil {
		return err.Error()
	}
	return reply.Text
}

// waiting returns a request with the timeout. Keys and values alternate in pairs.
func (broker *Broker) waiting(pairs ...any) Fields {
	request := Fields{"timeout_ms": broker.Timeout.Milliseconds()}
	for at := 0; at < len(pairs); at += 2 {
		request[pairs[at].(string)] = pairs[at+1]
	}
	return request
}

// Stop closes the node's connections with code 320, and keeps everything durable.
func (node *Node) Stop() { node.broker.t.Helper(); node.change("stop") }

// Crash drops the node's connections, and loses what it has not committed.
func (node *Node) Crash() { node.broker.t.Helper(); node.change("crash") }

// Start starts the node again.
func (node *Node) Start() { node.broker.t.Helper(); node.change("start") }

// Isolate cuts the links to the other nodes until Broker.Heal. Clients stay connected.
func (node *Node) Isolate() { node.broker.t.Helper(); node.change("isolate") }

func (node *Node) change(action string) {
	node.broker.t.Helper()
	node.broker.must("POST", fmt.Sprintf("/test/nodes/%d", node.Index), Fields{"do": action}, nil)
}

// Ctl runs `leveret ctl` on the node, and returns its output and its errors.
func (node *Node) Ctl(words ...string) string {
	t := node.broker.t
	t.Helper()
	if node.CtlDir == "" {
		t.Fatalf("ctl needs a writable temporary directory; set TMPDIR")
	}
	command := append([]string{"ctl", "--data-dir", node.CtlDir}, words...)
	output, err := run(command)
	if err != nil {
		t.Fatalf("ctl: %v: %s", err, output)
	}
	return string(output)
}
