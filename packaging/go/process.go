package leveret

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// Options configure a test broker. The zero value gives one node that is like RabbitMQ.
type Options struct {
	// Like is "rabbitmq", "3.13", "4.2" or "leveret".
	Like string
	// Strict leaves only the features of that RabbitMQ and of Plugins.
	Strict  bool
	Plugins []string
	// Nodes is 1, 3 or 5.
	Nodes int
	// Definitions is the path of a file or folder, which is imported before clients connect.
	Definitions string
	// Settings are keys and values as in leveret.conf.
	Settings map[string]string
	// TLS makes the URLs amqps. Clients must trust Broker.CAFile.
	TLS bool
	// RecordBytes limits the size of the record.
	RecordBytes int
	// Log adds the broker's log to the test's.
	Log bool
}

func (options Options) words() []string {
	words := []string{"test"}
	add := func(isSet bool, more ...string) {
		if isSet {
			words = append(words, more...)
		}
	}
	add(options.Like != "", "--like", options.Like)
	add(options.Strict, "--strict")
	add(len(options.Plugins) > 0, "--plugins", strings.Join(options.Plugins, ","))
	add(options.Nodes != 0, "--nodes", strconv.Itoa(options.Nodes))
	add(options.Definitions != "", "--definitions", options.Definitions)
	add(options.TLS, "--tls")
	add(options.RecordBytes != 0, "--record-bytes", strconv.Itoa(options.RecordBytes))
	add(options.Log, "--log")
	for key, value := range options.Settings {
		words = append(words, "--set", key+"="+value)
	}
	return words
}

// Error is the failure of a call. Code is the protocol's name for it, such as "timeout".
type Error struct {
	Code   string `json:"error"`
	Reason string `json:"reason"`
}

func (failure *Error) Error() string { return failure.Code + ": " + failure.Reason }

// program returns the path in the variable LEVERET, or else the name to look for in PATH.
func program() string {
	if path := os.Getenv("LEVERET"); path != "" {
		return path
	}
	return "leveret"
}

// start runs `leveret test`, here or at the kit, and reads its start-up line into the broker. The
// function that it returns ends the program, and returns what that has written to standard error.
// The program ends with this process at the latest.
func start(options Options, broker *Broker) (func() string, error) {
	if os.Getenv(kitVariable) != "" {
		return startAttached(options, broker)
	}
	var errors bytes.Buffer
	command := exec.Command(program(), options.words()...)
	command.Stderr = &errors
	output, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("%w; put leveret on PATH or its path into the variable LEVERET, "+
			"or run `leveret kit` in a container and set %s to its URL", err, kitVariable)
	}
	end := func() string {
		// Both calls fail only if the process has ended by itself, which its output then explains.
		_ = command.Process.Signal(syscall.SIGTERM)
		_ = command.Wait()
		return errors.String()
	}
	line, err := bufio.NewReader(output).ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, broker)
	}
	if err != nil {
		return nil, fmt.Errorf("the test broker did not start: %s", end())
	}
	return end, nil
}

// run runs `leveret ctl`, here or at the kit, and returns its output and its errors.
func run(words []string) ([]byte, error) {
	if os.Getenv(kitVariable) != "" {
		return runAttached(words)
	}
	return exec.Command(program(), words...).CombinedOutput()
}

// The client ignores proxy variables, and never repeats a request on another connection.
var client = http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// Call calls a route of the kit or of the HTTP API. The body and the reply are JSON, and each may
// be nil. Unlike the other methods it returns a failure, which is an *Error if the broker replied.
func (broker *Broker) Call(method, path string, body, reply any) error {
	var data []byte
	if body != nil {
		var err error
		if data, err = json.Marshal(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequest(method, broker.HTTPURL+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+broker.Token)
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if data, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	if response.StatusCode >= http.StatusBadRequest {
		failure := &Error{}
		if json.Unmarshal(data, failure) != nil {
			return &Error{response.Status, string(data)}
		}
		return failure
	}
	if reply == nil || len(data) == 0 {
		return nil
	}
	return json.Unmarshal(data, reply)
}
