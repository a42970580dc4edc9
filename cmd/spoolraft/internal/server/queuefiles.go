package server

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
)

// readQueues reads the files in a directory, or in settings.DefaultQueues if directory is "". It returns nil if the
// node has no such directory, and logs each file that it skips.
func readQueues(directory string, logger *slog.Logger) (*queuefile.Directory, error) {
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
	return &found, nil
}
