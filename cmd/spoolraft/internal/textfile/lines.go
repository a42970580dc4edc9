package textfile

import (
	"bytes"
	"fmt"

	"github.com/spoolraft/spoolraft/fsm"
)

// Line is a line without its ending.
type Line struct {
	Number int
	Text   []byte
}

// Splitter splits a stream into lines as its blocks arrive. It accepts the same encodings as [decode].
//
// Lines become message payloads, so a carriage return inside a line is kept. A lone carriage return ends a
// line only if the stream contains no line feed. For such a stream, and for UTF-16, [Splitter.Split]
// returns no lines until it gets the last block.
type Splitter struct {
	File string // the name that errors use
	Raw  bool   // split at LF only, and neither decode nor check the bytes

	pending []byte // the incomplete last line
	number  int    // the number of the last complete line
}

// Split returns the lines that block completes. If it finds a mistake, it returns the error together with
// the lines before the mistake. The returned lines remain valid after later calls, and the caller may
// reuse block.
func (s *Splitter) Split(block []byte, last bool) (lines []Line, err error) {
	if limit := s.maxPending(); int64(len(s.pending)) > limit {
		return nil, fmt.Errorf("%s, line %d: %w", s.File, s.number+1, errTooLarge(limit))
	}
	s.pending = append(s.pending, block...)
	if !last && !bytes.Contains(block, lineFeed) {
		return nil, nil
	}
	if s.number == 0 && !s.Raw && (len(s.pending) < 2 || hasUTF16Mark(s.pending) || !bytes.Contains(s.pending, lineFeed)) {
		if !last {
			return nil, nil
		}
		text, err := normalize(s.File, s.pending)
		if err != nil {
			return nil, err
		}
		s.pending = text.Data
	}
	for len(s.pending) > 0 {
		line, rest, complete := bytes.Cut(s.pending, lineFeed)
		if !complete && !last {
			break
		}
		s.pending = rest
		s.number++
		if !s.Raw {
			line = bytes.TrimPrefix(bytes.TrimSuffix(line, []byte("\r")), byteOrderMark)
			if err := (Text{s.File, line}).checkEncoding(); err != nil {
				err.Line = s.number
				return lines, err
			}
		}
		lines = append(lines, Line{s.number, line})
	}
	return lines, nil
}

// maxPending limits a line, or else a whole stream whose lines are not known before its end.
func (s *Splitter) maxPending() int64 {
	if s.number > 0 || s.Raw {
		return fsm.MaxPayloadBytes
	}
	start := s.pending[:min(len(s.pending), 1<<20)]
	isReadWhole := hasUTF16Mark(start) || bytes.IndexByte(start, '\r') >= 0
	if isReadWhole {
		return MaxDataBytes()
	}
	return fsm.MaxPayloadBytes
}
