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
)

const (
	// defaultQueues is the default directory for queue files. It is the same as in Spooler's local container
	// image.
	defaultQueues = "/etc/spooler/queues.d"
	queuesUsage   = "`directory` with one NAME.yaml or NAME.yml file for each queue, and one NAME.topic.yaml for each topic, to create if it is missing, and one NAME.schedule.yaml for each schedule (default " + defaultQueues + ", if it exists)"
)

// readQueues reads the files in a directory, or in defaultQueues if directory is "". It returns the queues,
// the topics and then the schedules, because each kind may refer to the earlier ones. It logs each file
// that it skips.
//
// A node that has data may have run beside a mistake in a *.yml file, or after a file's first YAML document.
// If hasData is true, meaning that the node has run before, readQueues logs such a mistake and skips the
// file, so that the node still starts.
func readQueues(directory string, hasData bool, logger *slog.Logger) ([]queuefile.File, error) {
	found, err := queuefile.ReadDirectory(cmp.Or(directory, defaultQueues))
	if directory == "" && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, configErrorf("cannot read the queue directory: %s", err)
	}
	for _, path := range found.Skipped {
		logger.Warn("skipped a file in the queue directory because its name does not end in .yaml or .yml", "file", path)
	}
	for _, file := range found.Invalid {
		alwaysRejected := filepath.Ext(file.Path) == ".yaml" && !file.PartlyValid
		if alwaysRejected || !hasData {
			return nil, ConfigError{file.Err.Error()}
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
