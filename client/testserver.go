package client

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
)

// testServer is the server that all tests of this process share.
var testServer struct {
	once  sync.Once
	url   string
	stdin io.Closer // The server stops when this pipe closes, so it must not be garbage collected.
	err   error
}

func testServerURL() (string, error) {
	s := &testServer
	s.once.Do(func() { s.url, s.stdin, s.err = startTestServer() })
	return s.url, s.err
}

func findServer() (string, error) {
	if path := os.Getenv("SPOOLRAFT_BINARY"); path != "" {
		return path, nil
	}
	if path, err := exec.Command("go", "tool", "-n", "spoolraft").Output(); err == nil {
		return strings.TrimSpace(string(path)), nil
	}
	if path, err := exec.LookPath("spoolraft"); err == nil {
		return path, nil
	}
	return "", errors.New("the server was not found; set SPOOLRAFT_BINARY, or run: go get -tool github.com/spoolraft/spoolraft/cmd/spoolraft")
}

func startTestServer() (url string, stdin io.Closer, err error) {
	binary, err := findServer()
	if err != nil {
		return "", nil, err
	}
	var stderr strings.Builder
	cmd := exec.Command(binary, "dev", "--listen", "127.0.0.1:0")
	cmd.Env, cmd.Stderr = append(os.Environ(), "SPOOLRAFT_DEV_FIXTURE=1"), &stderr
	if stdin, err = cmd.StdinPipe(); err != nil {
		return "", nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	if err := cmd.Start(); err != nil {
		return "", nil, fmt.Errorf("the server did not start: %w", err)
	}
	line, _ := bufio.NewReader(stdout).ReadString('\n')
	if strings.HasPrefix(line, "http://") {
		return strings.TrimSpace(line), stdin, nil
	}
	_, _ = cmd.Process.Kill(), cmd.Wait() // Its output says more than its exit status.
	return "", nil, fmt.Errorf("%s did not start: %s", binary, &stderr)
}
