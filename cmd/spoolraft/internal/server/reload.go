package server

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"os"
	"time"
)

// reloadEvery is how often key and certificate files are checked for changes. The check compares file
// contents rather than metadata, because renewal tools may rename, relink or rewrite the files.
const reloadEvery = 2 * time.Second

// watch reloads changed files every reloadEvery, and whenever a signal arrives on the channel now. It
// returns when ctx is canceled. If a new file is invalid, or if only one of a certificate and its key has
// been replaced so far, the previous version stays in use. After each round, watch calls the function
// checked.
func (s *secrets) watch(ctx context.Context, now <-chan os.Signal, logger *slog.Logger, checked func()) {
	tick := time.NewTicker(reloadEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-now:
			logger.Info("reloading changed key and certificate files; other settings require a restart")
		case <-ctx.Done():
			return
		}
		for _, f := range s.files {
			f.reloadIfChanged(logger)
		}
		checked()
	}
}

// reloadIfChanged reloads the files if their contents have changed or the last reload failed. Retrying
// unchanged files can succeed, because a certificate may have been not yet valid according to this
// machine's clock.
func (f *secretFile) reloadIfChanged(logger *slog.Logger) {
	now := f.digest()
	changed := now != f.seen
	if !changed && f.failed == nil {
		return
	}
	warning, err := f.reload()
	f.seen, f.failed = now, err
	switch {
	case err == nil:
		logger.Info("reloaded a changed file", "files", f.paths)
	case changed:
		logger.Warn("a changed file cannot be used; the previous version stays in use", "files", f.paths, "error", err)
	}
	if warning != "" {
		logger.Warn(warning)
	}
}

type digest [sha256.Size]byte

// digest returns a hash of the files' contents. An unreadable file counts as empty.
func (f *secretFile) digest() (sum digest) {
	h := sha256.New()
	for _, path := range f.paths {
		data, _ := os.ReadFile(path)
		part := sha256.Sum256(data)
		h.Write(part[:])
	}
	h.Sum(sum[:0])
	return sum
}
