package snapshot

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// firstWithManifest is the first format version whose backups have a manifest.
const firstWithManifest = 10

// manifest describes a backup to a reader that may not know its format. Its JSON is the same in every
// version, apart from new fields that are safe to ignore.
type manifest struct {
	ClusterID string      `json:"clusterId"`
	Index     uint64      `json:"index"`
	NowMs     int64       `json:"timeMs"`
	Spools    uint64      `json:"spools"`
	Queues    uint64      `json:"queues"`
	Messages  uint64      `json:"messages"`
	Claims    uint64      `json:"dedupKeys"`
	Channels  uint64      `json:"channels"`
	Lost      []lostRange `json:"lost"`
}

// lostRange is a [Loss] in a manifest.
type lostRange struct {
	Spool       string `json:"spool"`
	Queue       string `json:"queue"`
	QueueNumber uint64 `json:"queueNumber"`
	First       uint64 `json:"first"`
	Count       uint64 `json:"count"`
}

func writeManifest(out *blockWriter, h fsm.HeaderRecord, n counts, lost Losses) {
	m := manifest{h.ClusterID, h.Index, h.NowMs, n.spools, n.queues, n.messages, n.claims, n.channels, []lostRange{}}
	for _, l := range lost {
		m.Lost = append(m.Lost, lostRange{l.Spool, l.Queue, l.First.Queue, l.First.Message, l.Count})
	}
	text, _ := json.Marshal(m) // Numbers and strings always encode.
	for part := range slices.Chunk(text, BlockBytes) {
		out.buf = append(out.buf, part...)
		out.flush(blockManifest)
	}
}

// CheckBackup verifies that a backup is complete and unaltered, and returns its summary and the messages whose
// payloads it lacks. Unlike [Scan], it also accepts the formats of later releases.
func CheckBackup(r io.Reader) (Summary, Losses, error) {
	in := &blockReader{r: bufio.NewReaderSize(r, readBytes)}
	start, err := in.r.Peek(preambleBytes)
	if err != nil && err != io.EOF {
		return Summary{}, nil, fmt.Errorf("read the snapshot: %w", err)
	}
	if len(start) < preambleBytes || formOf(start)&^referring < firstWithManifest {
		return Scan(in.r, nil)
	}
	form, err := in.form()
	if err != nil {
		return Summary{}, nil, err
	}
	if form&referring != 0 {
		return Summary{}, nil, errRefers
	}
	m, err := in.manifest()
	if err != nil {
		return Summary{}, nil, err
	}
	var lost Losses
	for _, l := range m.Lost {
		lost = append(lost, Loss{Spool: l.Spool, Queue: l.Queue, First: fsm.MessageID{Queue: l.QueueNumber, Message: l.First}, Count: l.Count})
	}
	return Summary{form, m.Index, m.NowMs, m.ClusterID, m.Spools, m.Queues, m.Messages, m.Claims, m.Channels}, lost, nil
}

// manifest reads all remaining blocks, and decodes only those of the manifest.
func (b *blockReader) manifest() (m manifest, err error) {
	var text []byte
	for {
		kind, payload, err := b.next()
		if err != nil {
			return m, err
		}
		if kind == blockEnd {
			break
		}
		if kind == blockManifest {
			text = append(text, payload...)
		}
	}
	if json.Unmarshal(text, &m) != nil || m.Lost == nil {
		return m, b.damaged("it has no manifest that says which payloads it lacks")
	}
	return m, b.end()
}

// isManifest reports whether a block is a part of a manifest, which a reader of the records does not need.
func (b *blockReader) isManifest(kind byte) bool {
	return kind == blockManifest && b.version >= firstWithManifest
}
