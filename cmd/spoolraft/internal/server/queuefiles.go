package server

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// readQueues reads the files in a directory, or in settings.DefaultQueues if directory is "". It logs each file
// that it skips, and each doubtful filter.
func readQueues(directory string, logger *slog.Logger) ([]queuefile.File, error) {
	found, err := queuefile.ReadDirectory(cmp.Or(directory, settings.DefaultQueues))
	if directory == "" && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, settings.Errorf("cannot read the queue directory: %s", err)
	}
	for _, path := range found.Skipped {
		logger.Warn("skipped a file in the queue directory because its name does not end in .yaml or .yml", "file", path)
	}
	if len(found.Mistakes) > 0 {
		return nil, settings.Errorf("%v", found.Mistakes[0])
	}
	for _, file := range found.Files {
		if file.Topic != nil {
			logDoubtfulFilters(file, logger)
		}
	}
	return found.Files, nil
}

func logDoubtfulFilters(file queuefile.File, logger *slog.Logger) {
	for _, s := range file.Topic.Subscriptions {
		if f, err := filter.Parse(s.Filter, filter.ScopeOf(s.FilterOnPayload)); err == nil && len(f.Warnings()) > 0 {
			logger.Warn("a filter in a topic's file may never match", "topic", file.Name, "queue", s.Queue, "file", file.Path, "warnings", f.Warnings())
		}
	}
}
