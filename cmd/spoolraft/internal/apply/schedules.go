package apply

import (
	"context"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/loss"
)

const (
	schedulePaused = "paused"

	maxNamedSchedules = 20 // A plan only counts the schedules of a target that has more.
)

func (p *planner) planSchedules(files []*queuefile.File) {
	used, others := len(p.spool.schedules), withoutFile(p, kindSchedule, p.spool.schedules)
	if p.prune {
		used -= len(others)
	}
	if f := firstBeyond(fsm.MaxSchedules, used, newFiles(files, p.spool.schedules)); f != nil {
		p.reject(f, "", "a cluster can have at most %d schedules: delete others first", fsm.MaxSchedules)
	}
	if quota := int(p.spool.MaxSchedules); quota > 0 {
		if f := firstBeyond(quota, used, newFiles(files, p.spool.schedules)); f != nil {
			p.reject(f, "", "the spool can have at most %d schedules: delete others first, or raise its --max-schedules", quota)
		}
	}
	othersByDefinition := map[string][]client.Schedule{}
	for _, s := range others {
		d := definition(s.ScheduleSettings)
		othersByDefinition[d] = append(othersByDefinition[d], s)
	}
	for _, f := range p.orderSchedules(files) {
		p.checkReference(f, "queue", Object{kindQueue, f.Schedule.Queue})
		p.checkReference(f, "topic", Object{kindTopic, f.Schedule.Topic})
		p.putSchedule(f, othersByDefinition[definition(scheduleOf(f))])
		p.warnOfRenaming(f, others)
	}
}

// putSchedule plans one file. The twins have no file and the same definition, as after a renaming.
func (p *planner) putSchedule(f *queuefile.File, twins []client.Schedule) {
	have, exists := p.spool.schedules[f.Name]
	want := scheduleOf(f)
	step := Step{
		Object: Object{kindSchedule, f.Name}, Changes: changes(scheduleFields(have.ScheduleSettings), scheduleFields(want)),
		run: func(ctx context.Context, api *client.Client) error {
			want.Replace = true // The plan shows what that removes.
			_, err := api.PutSchedule(ctx, f.Name, want)
			return err
		},
	}
	step.Effects = []string{ticksBegin(want)}
	if exists {
		step.Effects = effectsOfScheduleUpdate(have, want, step.Changes)
	}
	for _, twin := range twins {
		switch paused := twin.State == schedulePaused; {
		case paused && !exists:
			p.reject(f, "", "the same schedule is paused as %s, and would run under this name: resume or delete %[1]s first", twin.Name)
			step.twin = twin.Name
		case !paused && !p.prune:
			step.Duplicates = twin.Name
			step.twin = twin.Name
		}
	}
	switch isStored := len(step.Changes) == 0; {
	case isStored && step.Duplicates != "":
		p.warn("the schedule %s also runs as %s: add --prune, and remove that file from the nodes if they have it", f.Name, step.Duplicates)
	case !isStored && !p.spool.MaySend:
		p.reject(f, "", "the API key cannot store this schedule: use one that also has the scope send")
	}
	if len(step.Changes) > 0 {
		p.checkIsReadable(f)
	}
	p.put(exists, step)
}

func (p *planner) checkIsReadable(f *queuefile.File) {
	for _, s := range p.subscribers[f.Schedule.Topic] {
		if f.Schedule.IsUnreadableFor(s.Subscription) {
			p.reject(f, "payload", "the filter for the queue %s examines the payload: make that a JSON object", s.Queue)
		}
	}
}

// warnOfRenaming names a schedule without a file that a new one may be meant to replace, although they differ.
func (p *planner) warnOfRenaming(f *queuefile.File, others []client.Schedule) {
	_, exists := p.spool.schedules[f.Name]
	for _, old := range others {
		sameTarget := old.Queue == f.Schedule.Queue && old.Topic == f.Schedule.Topic
		switch paused := old.State == schedulePaused; {
		case exists, !sameTarget:
		case paused:
			p.warn("the new schedule %s starts unpaused, although %s has the same target and is paused", f.Name, old.Name)
			return
		case !p.prune:
			p.warn("the schedule %s keeps running beside the new %s, with the same target: if you have renamed it, add --prune", old.Name, f.Name)
			return
		}
	}
}

// orderSchedules lets a running schedule give up its definition before another one takes it.
func (p *planner) orderSchedules(files []*queuefile.File) []*queuefile.File {
	givenUpBy := map[string][]*queuefile.File{}
	for _, f := range files {
		have, exists := p.spool.schedules[f.Name]
		runs, old := exists && have.State != schedulePaused, definition(have.ScheduleSettings)
		if runs && old != definition(scheduleOf(f)) {
			givenUpBy[old] = append(givenUpBy[old], f)
		}
	}
	ordered, cyclic := inOrder(files, func(f *queuefile.File) []*queuefile.File { return givenUpBy[definition(scheduleOf(f))] })
	for _, f := range cyclic {
		p.reject(f, "", "schedules would trade their definitions, so one would run under two names: pause or delete the schedule %s first", f.Name)
	}
	return ordered
}

func scheduleOf(f *queuefile.File) client.ScheduleSettings {
	return convert[client.ScheduleSettings](f.Schedule)
}

// definition returns a text that is equal for equal settings.
func definition(s client.ScheduleSettings) string { return string(encode(s)) }

// scheduleFields shows a payload as text if it is text.
func scheduleFields(s client.ScheduleSettings) fields {
	all := fieldsOf(s)
	if len(s.Payload) > 0 && utf8.Valid(s.Payload) {
		delete(all, "payloadBase64")
		all["payload"] = string(s.Payload)
	}
	return all
}

// pruneSchedules loses nothing of a schedule whose definition a file has under another name.
func (p *planner) pruneSchedules(files []*queuefile.File) {
	created := map[string]int{}
	for _, f := range files {
		if _, exists := p.spool.schedules[f.Name]; !exists {
			created[definition(scheduleOf(f))]++
		}
	}
	for _, s := range withoutFile(p, kindSchedule, p.spool.schedules) {
		losses, same := loss.OfScheduleDeletion(), definition(s.ScheduleSettings)
		if isRenamed := created[same] > 0; isRenamed {
			created[same]--
			losses = nil
		}
		p.remove(Step{
			Object: Object{kindSchedule, s.Name}, Losses: losses, Effects: []string{ticksEnd(s.ScheduleSettings)},
			run: func(ctx context.Context, api *client.Client) error { return api.DeleteSchedule(ctx, s.Name) },
		})
	}
}
