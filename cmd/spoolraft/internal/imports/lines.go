package imports

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// blockBytes is the size of one read. It equals the capacity of a pipe on Linux.
	blockBytes = 64 << 10
	// cutLineWait is how long the import waits for an interrupt signal before it sends a pipe's last line, if
	// that line has no line ending. Ctrl-C also stops the program that writes to the pipe, which can truncate
	// the last line. The end of the input can then arrive before this process receives the signal.
	cutLineWait = 250 * time.Millisecond
)

func (im *importer) importLines(ctx context.Context, stdin io.Reader, file string) error {
	in, err := textfile.OpenInput(stdin, file)
	if err != nil {
		return inputError(err)
	}
	defer in.Close()
	if im.report.total, err = im.checkFile(ctx, in); err != nil {
		return lineHint(inputError(err), err)
	}
	ctx, stop := exit.UntilSignal(ctx)
	defer stop()
	err = im.eachAvailable(ctx, in, func(lines []textfile.Line) error {
		_, err := im.send(ctx, im.entriesOf(lines))
		return err
	})
	return lineHint(im.report.finish(err), err)
}

// lineHint returns err with a suggestion to use --raw if cause is an encoding error. Otherwise it returns
// err unchanged.
func lineHint(err, cause error) error {
	if _, ok := errors.AsType[*textfile.Error](cause); ok {
		return fmt.Errorf("%w, or use --raw to send the bytes as they are", err)
	}
	return err
}

// checkFile reads a regular file once before the import, so that an encoding mistake is found
// before anything is sent. It returns the number of messages, or 0 for a stream.
func (im *importer) checkFile(ctx context.Context, in textfile.Input) (messages int, err error) {
	f, ok := in.Reader.(*os.File)
	if !ok {
		return 0, nil
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0, err
	}
	start, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	in.Reader = io.NewSectionReader(f, start, info.Size()-start)
	err = im.eachAvailable(ctx, in, func(lines []textfile.Line) error {
		messages += len(slices.DeleteFunc(lines, im.skips))
		return nil
	})
	return messages, err
}

func (im *importer) skips(line textfile.Line) bool {
	return len(line.Text) == 0 || !im.raw && len(bytes.TrimSpace(line.Text)) == 0
}

func (im *importer) entriesOf(lines []textfile.Line) []entry {
	entries := make([]entry, 0, len(lines))
	for _, line := range lines {
		if im.skips(line) {
			im.report.whitespace += min(1, len(line.Text))
			continue
		}
		e := entry{Message: im.template, line: line.Number}
		e.Payload = line.Text
		if im.template.Key != "" {
			e.Key = im.keys.ofContent(lineContent(e.Payload))
			HashKey(&e.Message)
		}
		entries = append(entries, e)
	}
	return entries
}

// lineBlock is the result of one read.
type lineBlock struct {
	lines []textfile.Line
	err   error // io.EOF at the end of the input
}

// eachAvailable reads the input and repeatedly calls the function use with the lines that have arrived
// since the previous call. Reading continues during each call. A fast input therefore fills whole
// requests, and the lines of a slow input are sent without delay.
func (im *importer) eachAvailable(ctx context.Context, in textfile.Input, use func([]textfile.Line) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	blocks := make(chan lineBlock, importBatchBytes/blockBytes)
	go readBlocks(ctx, in.Reader, textfile.Splitter{File: in.Name, Raw: im.raw}, blocks)
	for {
		var b lineBlock
		select {
		case b = <-blocks:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		for waiting := len(blocks); waiting > 0 && len(b.lines) < 16*batchItems; waiting-- {
			next := <-blocks
			b = lineBlock{append(b.lines, next.lines...), next.err}
		}
		if err := use(b.lines); err != nil || b.err == io.EOF {
			return err
		}
		if b.err != nil {
			return b.err
		}
	}
}

func readBlocks(ctx context.Context, r io.Reader, splitter textfile.Splitter, blocks chan<- lineBlock) {
	buffer := make([]byte, blockBytes)
	for b := (lineBlock{}); b.err == nil; {
		n, readErr := r.Read(buffer)
		lines, err := splitter.Split(buffer[:n], readErr == io.EOF)
		if readErr == io.EOF && len(lines) > 0 && term.IsPipe(r) {
			if !sleep.For(ctx, cutLineWait) {
				return
			}
		}
		b = lineBlock{lines, cmp.Or(err, readErr)}
		select {
		case blocks <- b:
		case <-ctx.Done():
			return
		}
	}
}
