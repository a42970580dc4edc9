package server

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
)

// readQueues reads the files in a directory, or in settings.DefaultQueues if directory is "". It returns the queues,
// the topics and then the schedules, because each kind may refer to the earlier ones. It logs each file
// that it skips.
//
// A node that has data may have run beside a mistake in a *.yml file, or after a file's first YAML document.
// If hasData is true, meaning that the node has run before, readQueues logs such a mistake and skips the
// file, so that the node still starts.
func readQueues(directory string, hasData bool, logger *slog.Logger) ([]queuefile.File, error) {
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
	for _, file := range found.Invalid {
		alwaysRejected := filepath.Ext(file.Path) == ".yaml" && !file.PartlyValid
		if alwaysRejected || !hasData {
			return nil, settings.Errorf("%v", file.Err)
		}
		logger.Warn("skipped an invalid queue file", "file", file.Path, "error", file.Err)
	}
	return found.Files, nil
}

// hasData reports whether a node has run on a data directory before.
func hasData(directory string) bool {
	_, err := os.Stat(filepath.Join(directory, storage.IdentityFile))
	return err == nil
}
