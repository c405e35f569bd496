package leveret

import (
	"encoding/base64"
	"encoding/json"
	"time"
)

// Fields are the keys of a filter, a rule or a message's properties, with the protocol's names.
// The broker rejects a key or a value that it does not know.
type Fields map[string]any

// with returns a copy that has the other fields too.
func (fields Fields) with(others Fields) Fields {
	all := Fields{}
	for _, part := range []Fields{fields, others} {
		for key, value := range part {
			all[key] = value
		}
	}
	return all
}

// Message is a message, with the exchange and the routing key that it was published with.
type Message struct {
	Exchange   string `json:"exchange"`
	RoutingKey string `json:"routing_key"`
	// Properties have the keys of the HTTP API, such as "headers" and "message_id".
	Properties Fields `json:"properties"`
	Body       []byte `json:"-"`
}

// Event is one entry of the record. A field that does not apply to the kind is empty.
type Event struct {
	Message
	Number      int      `json:"number"`
	Kind        string   `json:"kind"`
	Connection  string   `json:"connection"`
	Queue       string   `json:"queue"`
	Queues      []string `json:"queues"`
	Reason      string   `json:"reason"`
	Redelivered bool     `json:"redelivered"`
	// Fields has the whole event, as in the protocol.
	Fields Fields `json:"-"`
}

// UnmarshalJSON reads an event, or a queue's message, in the format of the protocol.
func (event *Event) UnmarshalJSON(data []byte) error {
	type plain Event
	if err := json.Unmarshal(data, (*plain)(event)); err != nil {
		return err
	}
	if err := json.Unmarshal(data, &event.Fields); err != nil {
		return err
	}
	body, _ := event.Fields["body"].(string)
	if event.Fields["body_encoding"] != "base64" {
		event.Body = []byte(body)
		return nil
	}
	var err error
	event.Body, err = base64.StdEncoding.DecodeString(body)
	return err
}

// Filter selects events.
type Filter struct {
	// Where has keys of the protocol's filters, such as "kind", "queue", "headers" and "json".
	Where Fields
	// Predicate gets each event that matches Where. It may be nil.
	Predicate func(Event) bool
}

// Settling has the options of a wait until all work is done.
type Settling struct {
	// Empty names queues that must be empty even if they have no consumer.
	Empty []string
	// IgnoreAutoAck accepts automatic acks, which hide when the work ends.
	IgnoreAutoAck bool
	// IgnoreLostConsumers skips the wait for a consumer that a fault has taken away.
	IgnoreLostConsumers bool
}

func (options Settling) request(timeout time.Duration) Fields {
	return Fields{
		"timeout_ms":            timeout.Milliseconds(),
		"empty":                 options.Empty,
		"ignore_auto_ack":       options.IgnoreAutoAck,
		"ignore_lost_consumers": options.IgnoreLostConsumers,
	}
}
