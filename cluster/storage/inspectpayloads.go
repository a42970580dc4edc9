package storage

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Progress receives updates on each stage of a long operation.
type Progress func(stage string, done, total int64)

func (p Progress) tell(stage string, done, total int64) {
	if p != nil {
		p(stage, done, total)
	}
}

// checkPayloads reads every payload that m keeps in a payload file, and returns the messages whose
// payloads are damaged or missing. If a file returns an I/O error, checkPayloads records the file as
// unreadable.
func (i *Inspection) checkPayloads(m *fsm.Machine) (lost snapshot.Losses) {
	var from fsm.PlaceReader
	unreadable := make(map[string]bool)
	done, total := int64(0), int64(m.PayloadSizes().Placed)
	for s := range m.Image().Stored() {
		done += int64(s.Bytes)
		path := backlog.PathOf(s.In)
		if path == "" || unreadable[path] { // A payload that is in no payload file came from the log, and was checked with its entry.
			continue
		}
		i.Progress.tell("checking payloads", done, total)
		switch _, err := from.Check(&s.Placed); {
		case errors.Is(err, fsm.ErrBadCopy):
			spool, queue := m.QueueOf(s.ID)
			lost.Add(spool, queue, s.ID, path)
		case err != nil:
			unreadable[path] = true
			i.damages = append(i.damages, Damage{Path: path, What: err.Error(), Unreadable: true})
		}
	}
	return lost.OfMessages(m)
}

// noteLosses records a [Damage] for each file with lost payloads.
func (i *Inspection) noteLosses(lost snapshot.Losses) {
	var files []string
	messages := make(map[string][]string)
	for _, l := range lost {
		if messages[l.File] == nil {
			files = append(files, l.File)
		}
		messages[l.File] = append(messages[l.File], l.String())
	}
	for _, file := range files {
		i.damaged(file, fmt.Errorf("these payloads are damaged or missing: %s", strings.Join(messages[file], ", ")))
	}
}
