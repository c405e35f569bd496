package leveret

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// If this variable is set, brokers run at the kit that it names instead of in child processes.
const kitVariable = "LEVERET_KIT_URL"

const connectTimeout = 30 * time.Second

// attachment is a command at the kit, which runs as long as the connection lasts.
type attachment struct {
	connection *net.TCPConn
	// This receives all lines but the result when the command has ended.
	output chan string
}

// attach reads the first JSON object that the command prints into result.
func attach(words []string, result any) (*attachment, error) {
	kit, err := url.Parse(os.Getenv(kitVariable))
	if err != nil || kit.Scheme != "leveret" || kit.User == nil || kit.Port() == "" {
		return nil, fmt.Errorf("%s must have the form leveret://TOKEN@HOST:PORT", kitVariable)
	}
	files, err := readFiles(words)
	if err != nil {
		return nil, err
	}
	connection, err := net.DialTimeout("tcp", kit.Host, connectTimeout)
	if err != nil {
		return nil, fmt.Errorf("no kit answers at %s, which %s names: %w", kit.Host, kitVariable, err)
	}
	command := &attachment{connection.(*net.TCPConn), make(chan string, 1)}
	results := make(chan string, 1)
	go command.read(results)
	err = json.NewEncoder(connection).Encode(Fields{
		"token": kit.User.Username(), "host": kit.Hostname(), "arguments": words, "files": files})
	if err != nil || json.Unmarshal([]byte(<-results), result) != nil {
		return nil, fmt.Errorf(
			"the kit at %s did not start `leveret %s`: %s", kitVariable, words[0], command.end())
	}
	return command, nil
}

func (command *attachment) read(results chan<- string) {
	defer close(results)
	var output strings.Builder
	lines := bufio.NewReader(command.connection)
	for hasResult := false; ; {
		line, err := lines.ReadString('\n')
		if !hasResult && strings.HasPrefix(line, "{") {
			hasResult = true
			results <- line
		} else {
			output.WriteString(line)
		}
		if err != nil {
			command.output <- output.String()
			return
		}
	}
}

// end returns what the command has written besides its result.
func (command *attachment) end() string {
	defer command.connection.Close()
	// This fails only if the command has ended by itself, which its output then explains.
	_ = command.connection.CloseWrite()
	return <-command.output
}

// readFiles reads the definitions, because the kit cannot see this machine's files.
func readFiles(words []string) (Fields, error) {
	files := Fields{}
	for i, path := range words[1:] {
		if words[i] != "--definitions" {
			continue
		}
		content, err := readFileOrFolder(path)
		if err != nil {
			return nil, err
		}
		files[path] = content
	}
	return files, nil
}

func readFileOrFolder(path string) (any, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		text, err := os.ReadFile(path)
		return string(text), err
	}
	folder := Fields{}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".json" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(path, entry.Name()))
		if err != nil {
			return nil, err
		}
		folder[entry.Name()] = string(text)
	}
	return folder, nil
}

// startAttached reads the start-up line into the broker, and returns the function that ends it.
func startAttached(options Options, broker *Broker) (func() string, error) {
	line := struct {
		*Broker
		CACertificate string `json:"ca_certificate"`
	}{Broker: broker}
	command, err := attach(options.words(), &line)
	if err != nil {
		return nil, err
	}
	if line.CACertificate == "" {
		return command.end, nil
	}
	folder, err := os.MkdirTemp("", "leveret-")
	end := func() string {
		defer os.RemoveAll(folder)
		return command.end()
	}
	if err == nil {
		broker.CAFile = filepath.Join(folder, "ca.pem")
		err = os.WriteFile(broker.CAFile, []byte(line.CACertificate), 0o600)
	}
	if err != nil {
		end()
	}
	return end, err
}

// runAttached runs `leveret ctl` at the kit, and returns its output and its errors.
func runAttached(words []string) ([]byte, error) {
	var reply struct {
		Status         int
		Output, Errors string
	}
	command, err := attach(words, &reply)
	if err != nil {
		return nil, err
	}
	command.end()
	if reply.Status != 0 {
		err = fmt.Errorf("exit status %d", reply.Status)
	}
	return []byte(reply.Output + reply.Errors), err
}
