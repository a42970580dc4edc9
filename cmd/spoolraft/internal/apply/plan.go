package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// The kinds of objects and the actions of steps, as the output names them.
const (
	kindQueue        = "queue"
	kindTopic        = "topic"
	kindSubscription = "subscription"
	kindSchedule     = "schedule"

	actionCreate = "create"
	actionUpdate = "update"
	actionDelete = "delete"
)

// Plan is the difference between a spool and its files. Its JSON form is the output of --json.
type Plan struct {
	Spool       string   `json:"spool"`
	Steps       []Step   `json:"steps"`
	WithoutFile []Object `json:"withoutFile"` // what pruning would delete, if the plan does not prune
	Warnings    []string `json:"warnings"`
	Applied     int      `json:"applied"` // how many of the steps are known to be done
}

// Object identifies a queue, a topic, a schedule or, as TOPIC/QUEUE, a subscription.
type Object struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

func (o Object) label() string { return o.Kind + " " + o.Name }

// Step is one request.
type Step struct {
	Action string `json:"action"`
	Object
	Changes []Change `json:"changes,omitempty"`
	Losses  []string `json:"losses,omitempty"`
	Effects []string `json:"effects,omitempty"` // what producers, consumers and channels get afterwards
	// Duplicates names a schedule that has no file, and would keep running with the same definition.
	Duplicates string `json:"duplicates,omitempty"`

	run  func(context.Context, *client.Client) error
	twin string // like Duplicates, but it also names a paused schedule whose place a new one would take
}

// Deletes reports whether the plan deletes an object.
func (p *Plan) Deletes(o Object) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Action == actionDelete && s.Object == o })
}

// Differs reports whether the spool differs from its files in any way.
func (p *Plan) Differs() bool { return len(p.Steps)+len(p.WithoutFile) > 0 }

// NeedsForce reports whether a step can delete messages or a schedule, or forget deduplication keys.
func (p *Plan) NeedsForce() bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return len(s.Losses) > 0 })
}

// NeedsPrune reports whether a step would make a schedule run under two names.
func (p *Plan) NeedsPrune() bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Duplicates != "" })
}

// Run takes the steps in order. It stops at the first error, because later steps rely on earlier ones.
func (p *Plan) Run(ctx context.Context, api *client.Client) error {
	for _, s := range p.Steps {
		if err := s.run(ctx, api); err != nil {
			return fmt.Errorf("%s %s: %w", s.Action, s.label(), err)
		}
		p.Applied++
	}
	return nil
}

// Text returns the plan for people, with control characters escaped.
func (p *Plan) Text() string {
	var b strings.Builder
	for _, s := range p.Steps {
		fmt.Fprintln(&b, s.Action, s.label())
		for _, c := range s.Changes {
			if s.Action == actionCreate {
				fmt.Fprintf(&b, "  %s: %s\n", c.Setting, encode(c.New))
			} else {
				fmt.Fprintf(&b, "  %s: %s -> %s\n", c.Setting, encode(c.Old), encode(c.New))
			}
		}
		for _, lost := range s.Losses {
			fmt.Fprintf(&b, "  needs --force: %s\n", lost)
		}
		if s.Duplicates != "" {
			fmt.Fprintf(&b, "  needs --prune: the same schedule runs as %s, which has no file\n", s.Duplicates)
		}
	}
	for _, o := range p.WithoutFile {
		fmt.Fprintf(&b, "keep %s, which is in no file (--prune deletes it)\n", o.label())
	}
	if slices.ContainsFunc(p.Steps, func(s Step) bool { return len(s.Effects) > 0 }) {
		fmt.Fprintln(&b, "Effects on running programs:")
	}
	for _, s := range p.Steps {
		for _, effect := range s.Effects {
			fmt.Fprintf(&b, "  %s: %s.\n", s.label(), effect)
		}
	}
	for _, warning := range p.Warnings {
		fmt.Fprintf(&b, "Warning: %s.\n", warning)
	}
	return term.Visible(b.String())
}
