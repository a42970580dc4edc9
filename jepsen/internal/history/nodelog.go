package history

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// Digest is the hash of a node's state after a log entry, as reported by the running node.
type Digest struct {
	Node  string `json:"node"`
	At    int64  `json:"at"` // the time at which the harness read the digest
	Index uint64 `json:"index"`
	Hash  string `json:"hash"` // 16 hex digits
}

// NodeLog is a node's replicated log after the run, as read and replayed by the server binary.
type NodeLog struct {
	Node        string
	First, Last uint64     // the indexes of the first and last entries; 0 if the log is empty
	Entries     []LogEntry // sorted by index, without damaged entries
	Damages     []string
}

// LogEntry is one entry of a log.
type LogEntry struct {
	Index    uint64       `json:"index"`
	Term     uint64       `json:"term"`
	Kind     string       `json:"kind"`
	Hash     string       `json:"hash"` // the state digest after the entry; empty if it was not replayed
	Commands []LogCommand `json:"commands"`

	// Content is a digest of the fields that must be equal in the logs of all nodes.
	Content string `json:"-"`
}

// LogCommand is one command of an entry.
type LogCommand struct {
	Op            string     `json:"op"`
	Queue         string     `json:"queue"`
	PayloadDigest string     `json:"payloadDigest"`
	Result        *LogResult `json:"result"` // nil if the command was not replayed
}

// LogResult is the result of applying a command.
type LogResult struct {
	Outcome string `json:"outcome"`
	Kind    string `json:"kind"`
	ID      string `json:"id"`
}

// LogAppended is the outcome of a command that appended a message.
const LogAppended = "appended"

// logKindDamaged is the kind of an entry that could not be read.
const logKindDamaged = "damaged"

// PayloadDigest returns the digest that represents a payload in a log dump.
func PayloadDigest(payload string) string {
	sum := sha256.Sum256([]byte(Wire(payload)))
	return hex.EncodeToString(sum[:8])
}

// readNodeLog reads what `spoolraft debug log --replay --json` prints.
func readNodeLog(node string, in io.Reader) (*NodeLog, error) {
	l := &NodeLog{Node: node}
	r := bufio.NewReaderSize(in, 1<<16)
	for n := 1; ; n++ {
		text, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("it ends after line %d, without a summary", n-1)
		}
		if err != nil {
			return nil, err
		}
		var line struct {
			LogEntry
			Summary *struct {
				First, Last uint64
				Damages     []string
			} `json:"summary"`
		}
		if err := json.Unmarshal(text, &line); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if s := line.Summary; s != nil {
			l.First, l.Last, l.Damages = s.First, s.Last, s.Damages
			return l, nil
		}
		if line.Kind == logKindDamaged {
			continue
		}
		if line.Content, err = contentOf(text); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		l.Entries = append(l.Entries, line.LogEntry)
	}
}

// contentOf returns a digest of a Raft log entry, given the entry's JSON from a log dump. It excludes the
// time at which the node appended the entry, and the hash and command results that a dump gets by
// replaying the log.
func contentOf(text []byte) (string, error) {
	var fields map[string]any
	if err := json.Unmarshal(text, &fields); err != nil {
		return "", err
	}
	delete(fields, "hash")
	delete(fields, "appendedAt")
	if commands, ok := fields["commands"].([]any); ok {
		for _, c := range commands {
			if c, ok := c.(map[string]any); ok {
				delete(c, "result")
			}
		}
	}
	b, err := json.Marshal(fields)
	return PayloadDigest(string(b)), err
}

// LogFile is the name of the log dump in each node's results directory.
const LogFile = "raftlog.jsonl"

// LoadNodeLogs reads the log dump in each node's results directory. It returns no logs if the
// deployment could not dump them.
func LoadNodeLogs(nodesDir string) ([]*NodeLog, error) {
	paths, err := filepath.Glob(filepath.Join(nodesDir, "*", LogFile))
	if err != nil {
		return nil, err
	}
	slices.Sort(paths)
	var logs []*NodeLog
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		l, err := readNodeLog(filepath.Base(filepath.Dir(path)), f)
		f.Close()
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		logs = append(logs, l)
	}
	return logs, nil
}
