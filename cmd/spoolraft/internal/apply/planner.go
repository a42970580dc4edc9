package apply

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
)

type planner struct {
	Plan
	spool       *Spool
	declared    map[Object]bool
	coalescing  map[string]bool            // the queues whose files make them coalesce
	subscribers map[string]fsm.Subscribers // those in the files, by topic
	prune       bool
	mistakes    []error
}

// NewPlan returns the steps that make a spool match the files, or else every mistake that prevents that.
func NewPlan(files []queuefile.File, spool *Spool, prune bool) (*Plan, []error) {
	p := planFiles(files, spool, prune)
	if len(p.mistakes) > 0 {
		return nil, p.mistakes
	}
	return &p.Plan, nil
}

func planFiles(files []queuefile.File, spool *Spool, prune bool) *planner {
	p := &planner{
		Plan:  Plan{Spool: spool.Name, Steps: []Step{}, WithoutFile: []Object{}, Warnings: []string{}},
		spool: spool, declared: map[Object]bool{}, coalescing: map[string]bool{}, subscribers: map[string]fsm.Subscribers{}, prune: prune,
	}
	byKind := map[string][]*queuefile.File{}
	for _, f := range files {
		byKind[f.Kind()] = append(byKind[f.Kind()], &f)
		p.declared[Object{f.Kind(), f.Name}] = true
	}

	// An object is complete before anything sends to it, and is deleted after everything that sent to it.
	// Only schedules are deleted before their successors exist, so that none runs under two names.
	p.planQueues(byKind[kindQueue])
	p.planTopics(byKind[kindTopic])
	p.pruneSchedules(byKind[kindSchedule])
	p.planSchedules(byKind[kindSchedule])
	p.pruneSubscriptions(byKind[kindTopic])
	p.pruneTopics()
	p.pruneQueues()
	return p
}

// put adds a step that creates an object, or that updates it if it exists and has changes.
func (p *planner) put(exists bool, s Step) {
	switch {
	case !exists:
		s.Action = actionCreate
	case len(s.Changes) > 0:
		s.Action = actionUpdate
	default:
		return
	}
	p.Steps = append(p.Steps, s)
}

// remove adds a step that deletes an object. Without pruning, it only lists the object.
func (p *planner) remove(s Step) {
	if s.Action = actionDelete; p.prune {
		p.Steps = append(p.Steps, s)
	} else {
		p.WithoutFile = append(p.WithoutFile, s.Object)
	}
}

func (p *planner) reject(f *queuefile.File, setting, format string, args ...any) {
	p.mistakes = append(p.mistakes, f.ErrorAt(setting, format, args...))
}

func (p *planner) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// checkReference rejects a setting that names a queue or topic which will not exist after the plan.
func (p *planner) checkReference(f *queuefile.File, setting string, to Object) {
	exists := p.spool.queues[to.Name].State == queueActive
	if to.Kind == kindTopic {
		_, exists = p.spool.topics[to.Name]
	}
	switch {
	case to.Name == "", p.declared[to]:
	case !exists:
		p.reject(f, setting, "the %s has no file, and is missing or being deleted: add its file, or correct the name", to.label())
	case p.prune:
		p.reject(f, setting, "the %s has no file, so --prune would delete it: add its file, or remove this reference", to.label())
	}
}

// withoutFile returns the existing objects of a kind that no file declares, by name.
func withoutFile[T any](p *planner, kind string, existing map[string]T) (all []T) {
	for _, name := range slices.Sorted(maps.Keys(existing)) {
		if !p.declared[Object{kind, name}] {
			all = append(all, existing[name])
		}
	}
	return all
}

// newFiles returns the files whose objects do not exist yet.
func newFiles[T any](files []*queuefile.File, existing map[string]T) []*queuefile.File {
	return slices.DeleteFunc(slices.Clone(files), func(f *queuefile.File) bool {
		_, exists := existing[f.Name]
		return exists
	})
}

// firstBeyond returns the first of the added files for which a limit has no room, or nil.
func firstBeyond(limit, used int, added []*queuefile.File) *queuefile.File {
	if room := max(0, limit-used); len(added) > room {
		return added[room]
	}
	return nil
}

// inOrder puts each file after those that it waits for. It also returns the files that close a cycle.
func inOrder(files []*queuefile.File, waitsFor func(*queuefile.File) []*queuefile.File) (ordered, cyclic []*queuefile.File) {
	begun, done := map[*queuefile.File]bool{}, map[*queuefile.File]bool{}
	var visit func([]*queuefile.File)
	visit = func(some []*queuefile.File) {
		for _, f := range some {
			switch {
			case done[f]:
			case begun[f]:
				cyclic = append(cyclic, f)
			default:
				begun[f] = true
				visit(waitsFor(f))
				ordered, done[f] = append(ordered, f), true
			}
		}
	}
	visit(files)
	return ordered, cyclic
}
