package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/apply"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	declarePause = 100 * time.Millisecond // the pause after a temporary failure, such as the lack of a leader
	refusalPause = 5 * time.Second        // the pause before refused files are tried again
)

// declarer declares the queue files of a starting node, through the planner of spoolraft apply. It declares each
// content once in the cluster, and then leaves the object to the operator; see [record].
type declarer struct {
	member  *cluster.Node
	name    string
	peers   func() []string // the names of the other members
	files   []queuefile.File
	refused *refusedReport
	logger  *slog.Logger

	api      *client.Client
	contents []apply.Content
	pending  map[apply.Object]string // the objects that are not dealt with yet, each with its last logged refusal
	tried    atomic.Bool
}

var errDeclaring = errors.New("the queues declared in files are still being created")

// ready returns an error until every file has been tried. A refused file does not keep the node unready, because it
// may be waiting for a rolling upgrade, which would then stall.
func (d *declarer) ready() error {
	if !d.tried.Load() {
		return errDeclaring
	}
	return nil
}

// start declares the files in the background. A node without any only records that.
func (d *declarer) start(ctx context.Context) error {
	if err := d.prepare(); err != nil {
		return err
	}
	go d.run(ctx)
	return nil
}

func (d *declarer) prepare() (err error) {
	if len(d.files) == 0 {
		d.tried.Store(true)
		return nil
	}
	d.contents = apply.Contents(d.files)
	d.pending = map[apply.Object]string{}
	for _, c := range d.contents {
		d.pending[c.Object] = ""
	}
	d.api, err = ownAPI(d.member)
	return err
}

// run returns once every file is declared and recorded, or when ctx ends.
func (d *declarer) run(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		recorded, err := d.round(ctx)
		if err != nil {
			sleep.For(ctx, declarePause)
			continue
		}
		d.tried.Store(true)
		switch {
		case len(d.pending) > 0:
			sleep.For(ctx, max(refusalPause, 10*time.Since(began))) // Reading a large spool takes a while.
		case !recorded:
			d.awaitUpgrade(ctx)
		case len(d.files) == 0:
			return
		default:
			d.logger.Info("recorded the queue files, so a restart declares only what has changed in them")
			return
		}
	}
}

// awaitUpgrade waits until the cluster can keep a record.
func (d *declarer) awaitUpgrade(ctx context.Context) {
	for sleep.For(ctx, declarePause) && d.member.Rules() < fsm.Declarations {
	}
}

// round declares the pending contents that are new, and then records all that are no longer pending. It reports
// false if the cluster cannot keep a record yet.
func (d *declarer) round(ctx context.Context) (recorded bool, _ error) {
	r, err := readRecord(ctx, d.member)
	if err != nil {
		return false, err
	}
	if err := d.declarePending(ctx, r); err != nil {
		return false, err
	}
	if !r.isKept {
		return false, nil
	}
	for _, c := range d.contents {
		if !d.isPending(c) {
			r.note(d.name, c)
		}
	}
	if len(d.pending) == 0 { // A renamed schedule that waits needs the entry of its former name.
		r.forgetAllBut(d.name, d.contents, d.peers())
	}
	return true, r.save(ctx, d.member, d.logger)
}

func (d *declarer) isPending(c apply.Content) bool {
	_, pending := d.pending[c.Object]
	return pending
}

func (d *declarer) declarePending(ctx context.Context, r *record) error {
	if len(d.pending) == 0 {
		return nil
	}
	isNew := map[apply.Object]bool{}
	for _, c := range d.contents {
		if d.isPending(c) && r.isNew(d.name, c) {
			isNew[c.Object] = true
		}
	}
	if len(isNew) == 0 { // The plan then serves only the log, so no client needs to wait for it.
		d.tried.Store(true)
	}
	outcomes, err := apply.Declare(ctx, d.api, d.files, isNew)
	if err != nil {
		return err
	}
	var refused []refusedFile
	for _, c := range d.contents {
		if !d.isPending(c) {
			continue
		}
		outcome, differed := outcomes[c.Object]
		if outcome.Twin != "" && r.mayHaveDeclared(apply.Object{Kind: c.Kind, Name: outcome.Twin}) {
			outcome.Refusal = fmt.Errorf("the same schedule exists as %s: if you have renamed its file, delete that schedule, and otherwise remove this file and restart the node", outcome.Twin)
		}
		if outcome.Refusal != nil {
			d.logRefusal(c, outcome.Refusal)
			refused = append(refused, refusedFile{c.File, outcome.Refusal})
			continue
		}
		if differed {
			d.logOutcome(c, outcome)
		}
		delete(d.pending, c.Object)
	}
	d.refused.set(slices.CompactFunc(refused, func(a, b refusedFile) bool { return a.path == b.path }))
	return nil
}

// logRefusal logs each cause once.
func (d *declarer) logRefusal(c apply.Content, cause error) {
	if d.pending[c.Object] != cause.Error() {
		d.pending[c.Object] = cause.Error()
		d.logger.Error("cannot declare a "+c.Kind+" from its file, and will keep trying", c.Kind, c.Name, "file", c.File, "error", cause)
	}
}

func (d *declarer) logOutcome(c apply.Content, outcome apply.Outcome) {
	logger := d.logger.With(c.Kind, c.Name, "file", c.File)
	switch {
	case outcome.Taken:
		logger.Info("declared a " + c.Kind + " from its file")
	case outcome.Twin != "":
		logger.Warn("a schedule was not declared from its file, because the same one exists under another name", "other", outcome.Twin)
	case outcome.Missing:
		logger.Warn("a deleted " + c.Kind + " was not created again from its file: remove it from the file, or create it with spoolraft apply")
	default:
		var settings []string
		for _, change := range outcome.Changes {
			settings = append(settings, change.Setting)
		}
		logger.Warn("an existing "+c.Kind+" differs from its file and was left unchanged", "settings", settings)
	}
}
