package snapshot

import (
	"io"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/decode"
)

// Summary describes a snapshot, from its header and its record counts.
type Summary struct {
	Version                                    uint32 // the format version
	Index                                      uint64 // the last log entry that the snapshot includes
	NowMs                                      int64  // the log time after that entry
	ClusterID                                  string
	Spools, Queues, Messages, Claims, Channels uint64
}

func summarize(version uint32, h fsm.HeaderRecord, n counts) Summary {
	return Summary{version, h.Index, h.NowMs, h.ClusterID, n.spools, n.queues, n.messages, n.claims, n.channels}
}

// Scan reads a whole snapshot and verifies that it is complete and unaltered. It keeps only one block in
// memory and builds no state machine. Unlike [Read], it therefore does not prove that the state is valid.
// It returns the same errors as Read.
//
// It also returns the messages whose payloads are missing, meaning that the snapshot neither contains them nor
// names a file that does. The places argument gives access to the payload files that the snapshot refers to. If
// places is nil, Scan rejects a snapshot that refers to such files.
func Scan(r io.Reader, places Places) (s Summary, leftOut Losses, err error) {
	var (
		files numbered
		queue fsm.QueueRecord
		lost  lossFinder
	)
	s, err = check(r, places, func(in *blockReader, records []byte) error {
		files.places = in.places
		d := &decoder{Reader: decode.From(records), version: in.version, files: &files}
		for len(d.Rest) > 0 && d.Err == nil {
			switch kind := d.Byte(); kind {
			case recordQueue:
				queue = d.queue()
			case recordShared:
				topic, m := d.shared()
				lost.shared(topic, &m)
			case recordMessage:
				m := d.message()
				lost.message(&queue, &m)
			case recordOutput:
				r := d.output()
				lost.output(&queue, &r)
			default:
				d.skip(kind)
			}
		}
		return d.failure()
	})
	return s, lost.messages, err
}

func check(r io.Reader, places Places, records func(*blockReader, []byte) error) (s Summary, err error) {
	in, h, err := begin(r, places)
	if err != nil {
		return s, err
	}
	s = summarize(in.version, h, counts{})
	for {
		kind, payload, err := in.next()
		switch {
		case err != nil:
			return s, err
		case kind == blockRecords:
			if err := records(in, payload); err != nil {
				return s, in.damaged("%v", err)
			}
			continue
		case in.isManifest(kind):
			continue
		case kind != blockEnd:
			return s, in.damaged("a block of kind %d, which does not belong here", kind)
		}
		n, err := in.counts(payload)
		if err != nil {
			return s, err
		}
		return summarize(in.version, h, n), in.end()
	}
}
