package queuefile

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
)

// File is the content of a file that declares a queue, a topic or a schedule.
type File struct {
	Name, Path string
	Settings   fsm.Patch            // set only for a queue
	Topic      *Topic               // set only for a topic
	Schedule   *schedule.Definition // set only for a schedule

	lines map[string]int // see [File.ErrorAt]
}

// Kind returns "queue", "topic" or "schedule".
func (f *File) Kind() string {
	if f.Topic != nil {
		return "topic"
	}
	if f.Schedule != nil {
		return "schedule"
	}
	return "queue"
}

// ErrorAt returns an error for the line of a setting, or for the first line if the file omits it. In a topic's
// file, QUEUE stands for a subscription, and QUEUE.OPTION for one of its options.
func (f *File) ErrorAt(setting, format string, args ...any) error {
	return &textfile.Error{File: f.Path, Line: max(1, f.lines[setting]), Cause: fmt.Sprintf(format, args...)}
}

// Directory is the content of a directory, without its hidden files.
type Directory struct {
	Files    []File   // the queues, the topics and then the schedules, because each kind may refer to the earlier ones
	Skipped  []string // the paths that do not end in .yaml or .yml
	Mistakes []error  // one for each invalid file, which it names
}

// ReadDirectory reads the files of a directory. It fails only if it cannot list them.
func ReadDirectory(path string) (d Directory, err error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return d, err
	}
	byKind, declaredBy := map[string][]File{}, map[[2]string]string{}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") { // Editors and Kubernetes keep hidden files here.
			continue
		}
		f := File{Name: entry.Name(), Path: filepath.Join(path, entry.Name()), lines: map[string]int{}}
		if !f.cutSuffix(".yaml") && !f.cutSuffix(".yml") {
			d.Skipped = append(d.Skipped, f.Path)
			continue
		}
		err := f.read()
		switch id := [2]string{f.Kind(), f.Name}; {
		case err != nil:
			d.Mistakes = append(d.Mistakes, err)
		case declaredBy[id] != "":
			d.Mistakes = append(d.Mistakes, fmt.Errorf("%s and %s declare the same %s: remove one of them", declaredBy[id], f.Path, f.Kind()))
		default:
			byKind[f.Kind()], declaredBy[id] = append(byKind[f.Kind()], f), f.Path
		}
	}
	d.Files = slices.Concat(byKind["queue"], byKind["topic"], byKind["schedule"])
	return d, nil
}

// read parses the file as the kind that its name indicates.
func (f *File) read() (err error) {
	switch {
	case f.cutSuffix(topicSuffix):
		f.Topic = new(Topic)
		return f.readTopic()
	case f.cutSuffix(scheduleSuffix):
		f.Schedule, err = f.readSchedule()
		return err
	}
	return f.readQueue()
}

// cutSuffix removes an extension, in any letter case, from the name, and reports whether it was there.
func (f *File) cutSuffix(suffix string) bool {
	extension := filepath.Ext(f.Name)
	found := strings.EqualFold(extension, suffix)
	if found {
		f.Name = strings.TrimSuffix(f.Name, extension)
	}
	return found
}
