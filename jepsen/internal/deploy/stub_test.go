package deploy

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestMain runs the stub server instead of the tests if the binary is started with the serve
// command.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		stub(os.Args[2:])
	}
	if len(os.Args) > 3 && os.Args[1] == "debug" {
		stubLog(os.Args[3])
	}
	os.Exit(m.Run())
}

// stub runs a minimal server and never returns. The server responds to the harness's requests, and dials
// peers on request. It counts its starts in two files and fsyncs only one of them, so that a test can
// check that a power cut loses the other file's data.
func stub(args []string) {
	flags := map[string]string{}
	for i := 0; i+1 < len(args); i++ {
		flags[args[i]] = args[i+1]
	}
	data := flags["--data"]
	if text, err := os.ReadFile(filepath.Join(data, "flushed")); err == nil && strings.Contains(string(text), "!") {
		fmt.Fprintln(os.Stderr, "flushed is damaged")
		os.Exit(1)
	}
	appendTo(filepath.Join(data, "flushed"), true)
	appendTo(filepath.Join(data, "unflushed"), false)
	if l, err := net.Listen("tcp4", flags["--peer"]); err == nil {
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = c.Write([]byte("hello"))
				c.Close()
			}
		}()
	}
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	go func() {
		<-term
		time.Sleep(50 * time.Millisecond)
		os.Exit(0)
	}()
	http.HandleFunc("/readyz", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/metrics", func(w http.ResponseWriter, _ *http.Request) {
		lead := 0
		if flags["--node-id"] == "n2" {
			lead = 1
		}
		fmt.Fprintf(w, "# TYPE spoolraft_raft_leader gauge\nspoolraft_raft_leader %d\n", lead)
		if lead == 1 {
			fmt.Fprint(w, "spoolraft_state_hash_index 256\nspoolraft_state_hash_high 4.294967295e+09\nspoolraft_state_hash_low 16\n")
		}
	})
	go exitOnceRemoved(filepath.Join(data, "removed"))
	http.HandleFunc("/v1/cluster", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"healthy":true,"nodes":[{"name":"n1","instance":"i"},{"name":"n2","instance":"i"},{"name":"n4","instance":"i"}]}`)
	})
	http.HandleFunc("/v1/cluster/nodes/{node}", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("node") == "n1" || r.URL.Query().Get("instance") != "i" {
			w.WriteHeader(http.StatusConflict)
			return
		}
		appendTo(filepath.Join(data, "..", "..", r.PathValue("node"), "data", "removed"), false)
		w.WriteHeader(http.StatusNoContent)
	})
	http.HandleFunc("/v1/cluster/transfer", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/exit", func(http.ResponseWriter, *http.Request) { os.Exit(7) })
	http.HandleFunc("/flags", func(w http.ResponseWriter, _ *http.Request) {
		flags["clock"] = os.Getenv(clockVariable)
		_ = json.NewEncoder(w).Encode(flags)
	})
	http.HandleFunc("/dial", func(w http.ResponseWriter, r *http.Request) {
		c, err := net.Dial("tcp", r.URL.Query().Get("addr"))
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer c.Close()
		_ = c.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
		if n, _ := c.Read(make([]byte, 5)); n == 0 {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
	})
	fmt.Fprintln(os.Stderr, http.ListenAndServe(flags["--http"], nil))
	os.Exit(1)
}

// exitOnceRemoved waits until the stub is marked as removed, and then exits like a removed
// node.
func exitOnceRemoved(mark string) {
	for {
		if _, err := os.Stat(mark); err == nil {
			os.Exit(removedCode)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func appendTo(path string, flush bool) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer f.Close()
	_, _ = f.WriteString("x")
	if flush {
		_ = f.Sync()
		if d, err := os.Open(filepath.Dir(path)); err == nil {
			_ = d.Sync()
			d.Close()
		}
	}
}
