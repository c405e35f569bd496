// Plays scenarios.json through the Go module, and tests what is particular to that.
package kittest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"leveret"
)

type failure string

// catcher turns the failures of a broker's calls into panics, which failureOf recovers.
type catcher struct{ *testing.T }

func (catcher) Fatalf(format string, arguments ...any) {
	panic(failure(fmt.Sprintf(format, arguments...)))
}

func failureOf(call func()) (text string) {
	defer func() {
		if caught := recover(); caught != nil {
			text = string(caught.(failure))
		}
	}()
	call()
	return ""
}

type step struct {
	Call  string
	Body  leveret.Fields
	Reply any
	Error string
}

func matches(value, pattern any) bool {
	switch wanted := pattern.(type) {
	case map[string]any:
		fields, isObject := value.(map[string]any)
		for key, part := range wanted {
			isObject = isObject && matches(fields[key], part)
		}
		return isObject
	case []any:
		items, isSame := value.([]any)
		isSame = isSame && len(items) == len(wanted)
		for at := 0; isSame && at < len(items); at++ {
			isSame = matches(items[at], wanted[at])
		}
		return isSame
	}
	return reflect.DeepEqual(value, pattern)
}

func bodyText(body []byte) string {
	if utf8.Valid(body) {
		return string(body)
	}
	return base64.StdEncoding.EncodeToString(body)
}

type player struct {
	mq       *leveret.Broker
	releases []func()
}

// take removes a number from the request.
func take(body leveret.Fields, key string, fallback int) int {
	number, isGiven := body[key].(float64)
	delete(body, key)
	if !isGiven {
		return fallback
	}
	return int(number)
}

func (play *player) publish(name string, body leveret.Fields) bool {
	data := []byte(body["payload"].(string))
	if body["payload_encoding"] == "base64" {
		data, _ = base64.StdEncoding.DecodeString(string(data))
	}
	exchange, _ := url.PathUnescape(strings.TrimPrefix(name, "amq.default"))
	return play.mq.Publish(
		exchange, body["routing_key"].(string), data, body["properties"].(map[string]any))
}

func (play *player) events(body leveret.Fields) []any {
	var found []leveret.Event
	if count := take(body, "count", 0); count > 0 {
		found = play.mq.Expect(count, leveret.Filter{Where: body})
	} else {
		found = play.mq.Events(leveret.Filter{Where: body})
	}
	events := []any{}
	for _, event := range found {
		event.Fields["body"], event.Fields["properties"] = bodyText(event.Body), event.Properties
		events = append(events, event.Fields)
	}
	return events
}

func (play *player) moveClock(body leveret.Fields) {
	duration := time.Duration(take(body, "advance_ms", 0)) * time.Millisecond
	if frozen, isGiven := body["freeze"].(bool); isGiven {
		play.mq.Freeze(frozen)
	} else if body["settle"] == true {
		play.mq.AdvanceAndSettle(duration, leveret.Settling{})
	} else {
		play.mq.Advance(duration)
	}
}

func (play *player) call(method, path string, body leveret.Fields) (reply any) {
	mq := play.mq
	mq.Timeout = time.Duration(take(body, "timeout_ms", 60_000)) * time.Millisecond
	queue, _ := body["queue"].(string)
	words := strings.Split(path, "/")
	switch method + " " + words[2] {
	case "POST definitions":
		mq.Define(body)
	case "POST exchanges":
		return leveret.Fields{"routed": play.publish(words[4], body)}
	case "POST messages":
		messages := []any{}
		for _, message := range mq.Messages(queue, take(body, "count", 1000)) {
			messages = append(messages, leveret.Fields{"body": bodyText(message.Body)})
		}
		return leveret.Fields{"messages": messages}
	case "POST consumers":
		mq.WaitForConsumer(queue, 1)
	case "POST events":
		return leveret.Fields{"events": play.events(body)}
	case "POST settle":
		options := leveret.Settling{IgnoreLostConsumers: body["ignore_lost_consumers"] == true}
		names, _ := body["empty"].([]any)
		for _, name := range names {
			options.Empty = append(options.Empty, name.(string))
		}
		mq.Settle(options)
	case "POST clock":
		play.moveClock(body)
	case "POST faults":
		play.releases = append(play.releases, mq.Fault(body["do"].(string), body))
		rules := play.call("GET", path, nil).(map[string]any)["faults"].([]any)
		return rules[len(rules)-1]
	case "DELETE faults":
		play.releases[words[3][0]-'1']()
	case "POST nodes":
		node := mq.Nodes[0]
		map[any]func(){"stop": node.Stop, "crash": node.Crash, "start": node.Start}[body["do"]]()
	case "POST leader":
		return leveret.Fields{"node": mq.LeaderOf(queue).Index}
	case "POST verify", "POST heal", "POST reset":
		map[string]func(){"verify": mq.Verify, "heal": mq.Heal, "reset": mq.Reset}[words[2]]()
	default:
		if err := mq.Call(method, path, nil, &reply); err != nil {
			panic(failure(err.Error()))
		}
	}
	return reply
}

func (play *player) check(t *testing.T, one step) {
	method, path, _ := strings.Cut(one.Call, " ")
	var reply any
	text := failureOf(func() { reply = play.call(method, path, one.Body) })
	if (text == "") != (one.Error == "") || !strings.Contains(text, one.Error) {
		t.Fatalf("%+v ended with %q", one, text)
	}
	data, err := json.Marshal(reply)
	var plain any
	if err != nil || json.Unmarshal(data, &plain) != nil {
		t.Fatalf("%+v has a reply that is not JSON", one)
	}
	if one.Reply != nil && !matches(plain, one.Reply) {
		t.Fatalf("%+v got %s", one, data)
	}
}

func TestScenarios(t *testing.T) {
	var scenarios []struct {
		Name   string
		Strict bool
		Steps  []step
	}
	data, err := os.ReadFile("../scenarios.json")
	if err != nil || json.Unmarshal(data, &scenarios) != nil || len(scenarios) == 0 {
		t.Fatalf("cannot read the scenarios: %v", err)
	}
	for _, scenario := range scenarios {
		t.Run(scenario.Name, func(t *testing.T) {
			play := player{mq: leveret.Start(catcher{t}, leveret.Options{Strict: scenario.Strict})}
			for _, one := range scenario.Steps {
				play.check(t, one)
			}
		})
	}
}

func TestPredicatesAndOptions(t *testing.T) {
	mq := leveret.Start(catcher{t}, leveret.Options{
		TLS: true, Settings: map[string]string{"default_vhost": "a/b"}})
	mq.Timeout = 10 * time.Millisecond
	mq.Publish("", "jobs", []byte("1"), nil)
	mq.Publish("", "jobs", []byte("2"), nil)
	second := leveret.Filter{Predicate: func(one leveret.Event) bool { return one.Body[0] == '2' }}
	if len(mq.Expect(1, second)) != 1 || len(mq.Published("jobs")) != 2 {
		t.Error("the wrong events match")
	}
	mq.Expect(1, leveret.Filter{Where: leveret.Fields{"body": []byte("2")}})
	for _, count := range []int{0, 2} {
		if failureOf(func() { mq.Expect(count, second) }) == "" {
			t.Errorf("one event passes for %d", count)
		}
	}
	if !strings.HasPrefix(mq.URL, "amqps:") || mq.CAFile == "" {
		t.Errorf("%s does not use TLS", mq.URL)
	}
	if vhosts := mq.Nodes[0].Ctl("list_vhosts"); !strings.Contains(vhosts, "a/b") {
		t.Errorf("ctl lists %s", vhosts)
	}
}

// collector keeps the errors that a broker reports at the end of its test.
type collector struct {
	*testing.T
	errors *[]string
}

func (test collector) Errorf(format string, arguments ...any) {
	*test.errors = append(*test.errors, fmt.Sprintf(format, arguments...))
}

func TestAnUnfiredRuleFailsTheTest(t *testing.T) {
	var errors []string
	t.Run("inner", func(t *testing.T) {
		leveret.Start(collector{t, &errors}, leveret.Options{}).Fault("nack", nil)
	})
	if len(errors) != 1 || !strings.Contains(errors[0], "never fired") {
		t.Errorf("the errors are %q", errors)
	}
}
