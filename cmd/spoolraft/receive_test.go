package main

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// TestRecvStrandsNothing ends "spoolraft recv" while it holds a leased message, in each way that a shell
// can end a command. The message must stay in the queue.
func TestRecvStrandsNothing(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	var env []string
	for _, m := range exportLine.FindAllStringSubmatch(devStarted(t, nil, "--faults").stdout.String(), -1) {
		env = append(env, m[1])
	}
	c, err := api.New(api.Config{Nodes: []string{strings.TrimPrefix(env[0], "SPOOLER_API=")}, Key: "any"})
	if err != nil {
		t.Fatal(err)
	}
	payload := make([]byte, 500_000) // more than a pipe's buffer holds
	signals := func(all ...syscall.Signal) func(*exec.Cmd, io.ReadCloser) {
		return func(cmd *exec.Cmd, _ io.ReadCloser) {
			_ = cmd.Process.Signal(all[0]) // The process may have exited.
			for _, s := range all[1:] {
				go func() { // Keep signaling, because signals that arrive together count as one.
					for cmd.Process.Signal(s) == nil {
						time.Sleep(100 * time.Millisecond)
					}
				}()
			}
		}
	}
	for _, tt := range []struct {
		queue    string
		end      func(*exec.Cmd, io.ReadCloser)
		released bool
	}{
		{"closed-pipe", func(_ *exec.Cmd, out io.ReadCloser) { out.Close() }, true},
		{"one-signal", signals(syscall.SIGTERM), true},
		{"two-signals", signals(syscall.SIGINT, syscall.SIGTERM), true},
		{"ack-fails", func(cmd *exec.Cmd, out io.ReadCloser) {
			if _, err := c.AddFault(t.Context(), api.FaultRule{Fault: "503", Operation: "ack"}); err != nil {
				t.Error(err)
			}
			_, _ = io.ReadFull(out, payload[1:])
			signals(syscall.SIGINT, syscall.SIGTERM)(cmd, out)
		}, false},
	} {
		if _, err := c.CreateQueue(t.Context(), tt.queue, api.Settings{}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Send(t.Context(), tt.queue, api.Message{Payload: payload}); err != nil {
			t.Fatal(err)
		}
		cmd, stderr := exec.CommandContext(t.Context(), binary, "recv", tt.queue, "--follow", "--ack", "--raw"), &lines{}
		cmd.Env, cmd.Stderr = append(cleanEnv(), env...), stderr
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err == nil {
			_, err = out.Read(make([]byte, 1))
		}
		if err != nil {
			t.Fatal(err)
		}
		tt.end(cmd, out)
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		await.Until(t, tt.queue+": recv ends", func() bool { return len(ended) > 0 })
		if <-ended == nil {
			t.Errorf("%s: recv reported success: %s", tt.queue, stderr)
		}
		await.UntilState(t, tt.queue+": the message is kept", func() (bool, string) {
			q, err := c.QueueCounts(t.Context(), tt.queue)
			return q.Stats.Total == 1 && (q.Stats.ReleasedTotal == 1) == tt.released, fmt.Sprintf("%+v, %v, %s", q.Stats, err, stderr)
		})
	}
}
