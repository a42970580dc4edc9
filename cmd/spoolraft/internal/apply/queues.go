package apply

import (
	"context"
	"slices"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/loss"
)

const queueActive = "active"

func (p *planner) planQueues(files []*queuefile.File) {
	p.createQueues(newFiles(files, p.spool.queues))
	for _, f := range files {
		p.coalescing[f.Name] = f.Settings.To.Coalesce != 0
	}
	for _, f := range files {
		p.checkDeadLetterQueue(f, "deadLetterQueue", p.spool.queues[f.Name].Settings.DeadLetterQueue, f.Settings.To.DeadLetterQueue)
		p.checkReference(f, "deadLetterQueue", Object{kindQueue, f.Settings.To.DeadLetterQueue})
		if q, exists := p.spool.queues[f.Name]; exists {
			p.updateQueue(f, q)
		}
	}
}

// checkDeadLetterQueue rejects a dead-letter queue that coalesces, unless the spool has that setting already.
func (p *planner) checkDeadLetterQueue(f *queuefile.File, setting, have, want string) {
	target, exists := p.spool.queues[want]
	isStored := exists && have == want
	if coalesces := p.coalescing[want] || target.Settings.Coalesce != ""; coalesces && !isStored {
		p.reject(f, setting, "the queue %s %s", want, loss.CoalescedDeadLetters)
	}
}

// createQueues creates each queue after its dead-letter queue.
func (p *planner) createQueues(files []*queuefile.File) {
	quota, used := int(p.spool.MaxQueues), len(p.spool.queues)
	if f := firstBeyond(quota, used, files); quota > 0 && f != nil {
		p.reject(f, "", "the spool would have %d queues before any is pruned, and its quota is %d: raise the quota, or delete queues first", used+len(files), quota)
	}
	named := map[string][]*queuefile.File{}
	for _, f := range files {
		named[f.Name] = []*queuefile.File{f}
	}
	ordered, cyclic := inOrder(files, func(f *queuefile.File) []*queuefile.File { return named[f.Settings.To.DeadLetterQueue] })
	for _, f := range cyclic {
		p.reject(f, "deadLetterQueue", "new queues cannot be each other's dead-letter queues: apply the files without this line first")
	}
	for _, f := range ordered {
		p.checkRetentions(f, fsm.Settings{})
		want := withDefaults(f.Settings)
		set := differing(withDefaults(fsm.Patch{}), want)
		p.put(false, Step{
			Object: Object{kindQueue, f.Name}, Changes: changes(nil, shownFields(want, set)), Effects: p.effectsOfNewQueue(f.Name, want),
			run: func(ctx context.Context, api *client.Client) error {
				sent := withExpiry(set) | laterDefaults.Set | f.Settings.Set&fsm.FieldRetention
				_, err := api.CreateQueue(ctx, f.Name, convert[client.Settings](clientFields(want, sent)))
				return err
			},
		})
	}
}

func (p *planner) updateQueue(f *queuefile.File, q client.QueueCounts) {
	have, err := settingsOf(q.Settings)
	want := withDefaults(f.Settings)
	want.Paused = want.Paused || have.Paused
	switch {
	case err != nil:
		p.reject(f, "", "the queue's present settings cannot be read (%v): use the same release as the server", err)
	case q.State != queueActive:
		p.reject(f, "", "the queue is being deleted: remove its file, or wait until the queue is gone")
	case want.Coalesce != have.Coalesce:
		p.reject(f, "coalesce", "coalesce cannot change after a queue is created: restore the setting, or use a queue with another name")
	default:
		p.checkRetentions(f, have)
	}
	if have.Paused && !f.Settings.To.Paused {
		p.warn("the queue %s stays paused until you run spoolraft queue resume", f.Name)
	}
	set, quota := differing(have, want), uint32(p.spool.MaxRetentionSeconds)
	p.put(true, Step{
		Object: Object{kindQueue, f.Name}, Changes: changes(shownFields(have, set), shownFields(want, set)),
		Losses:  loss.OfQueueUpdate(httpapi.LossSettings(have, quota), httpapi.LossSettings(want, quota), q.Stats.Total),
		Effects: p.effectsOfUpdate(f.Name, have, want),
		run: func(ctx context.Context, api *client.Client) error {
			change := convert[client.Settings](clientFields(want, withExpiry(set)))
			change.Force = true // The plan has the losses.
			_, err := api.UpdateQueueByUID(ctx, f.Name, q.UID, change)
			return err
		},
	})
}

// checkRetentions rejects a retention beyond the spool's quota, unless the queue has it already.
func (p *planner) checkRetentions(f *queuefile.File, have fsm.Settings) {
	quota := p.spool.MaxRetentionSeconds
	check := func(setting string, have, want uint32) {
		if quota > 0 && int(want) > quota && want != have {
			p.reject(f, setting, "the spool allows a retention of at most %d seconds: lower the setting, or raise the quota", quota)
		}
	}
	check("retentionSeconds", have.RetentionSeconds, f.Settings.To.RetentionSeconds)
	check("resultRetentionSeconds", have.ResultRetentionSeconds, f.Settings.To.ResultRetentionSeconds)
}

func (p *planner) pruneQueues() {
	draining := slices.DeleteFunc(sorted(p.spool.queues), func(q client.QueueCounts) bool { return q.State == queueActive })
	for _, q := range withoutFile(p, kindQueue, p.spool.queues) {
		if q.State != queueActive { // It disappears once its consumers have finished.
			continue
		}
		kept := loss.Queue{Window: q.Settings.DedupWindowSeconds, ResultRetention: q.Settings.ResultRetentionSeconds}
		p.remove(Step{
			Object: Object{kindQueue, q.Name}, Losses: loss.OfQueueDeletion(kept, q.Stats.Total),
			Effects: p.effectsOfDeletedQueue(q.Name, draining),
			run:     func(ctx context.Context, api *client.Client) error { return api.DeleteQueue(ctx, q.Name, q.UID) },
		})
	}
}
