package apply

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
)

// Outcome is what [Declare] did about an object that differed from its file.
type Outcome struct {
	Missing bool     // whether the object did not exist
	Changes []Change // what differed
	Taken   bool     // whether this run made the object match its file
	Twin    string   // the schedule that already has this one's definition, so that the job would run twice
	Refusal error    // why it cannot be made to match until someone acts
}

// Declare takes those steps of the files' plan that create a new object or replace a new schedule. The caller says
// which objects are new. An object that already matches its file gets no outcome.
//
// Unlike a run of a plan, it continues after a refusal, because nobody is there to correct one file for the sake of
// the others. It therefore lets the cluster judge each step. An error is temporary, and the call can be repeated.
func Declare(ctx context.Context, api *client.Client, files []queuefile.File, isNew map[Object]bool) (map[Object]Outcome, error) {
	outcomes := map[Object]Outcome{}
	spool, err := readSpool(ctx, api, client.Spool{}, schedulesRelatedTo(files, api))
	if isRefusal(err) {
		for o := range isNew {
			outcomes[o] = Outcome{Refusal: err}
		}
		return outcomes, nil
	}
	if err != nil {
		return nil, err
	}
	spool.MaySend = true
	for _, s := range planFiles(files, spool, false).Steps {
		outcome := Outcome{Missing: s.Action == actionCreate, Changes: s.Changes}
		allowed := isNew[s.Object] && (outcome.Missing || s.Kind == kindSchedule)
		if topic := topicOfSubscription(s.Object); outcomes[topic].Missing { // A topic is created with all its subscriptions, or not at all.
			allowed = isNew[topic]
			outcome.Refusal = outcomes[topic].Refusal
		}
		if allowed && outcome.Refusal == nil {
			if err := outcome.take(ctx, api, s); err != nil {
				return outcomes, err
			}
		}
		outcomes[s.Object] = outcome
	}
	return outcomes, nil
}

// take runs a step, and notes how it went. It returns only temporary errors.
func (o *Outcome) take(ctx context.Context, api *client.Client, s Step) error {
	if s.twin != "" {
		o.Twin = s.twin
		return nil
	}
	err := s.run(ctx, api)
	anotherNodeWasFirst := errors.Is(err, client.QueueExists) || errors.Is(err, client.TopicExists)
	switch {
	case err == nil, anotherNodeWasFirst:
		o.Taken = true
	case isRefusal(err):
		o.Refusal = err
	default:
		return err
	}
	return nil
}

// isRefusal reports whether a request will keep failing until someone acts.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && (e.Status/100 == 4 || e.Status == http.StatusInsufficientStorage || e.Kind == client.UpgradePending)
}

// topicOfSubscription returns the zero value for any other kind of object.
func topicOfSubscription(o Object) Object {
	if o.Kind != kindSubscription {
		return Object{}
	}
	name, _, _ := strings.Cut(o.Name, "/")
	return Object{kindTopic, name}
}

// schedulesRelatedTo lists only the schedules that have the name or the definition of a file. A node has no memory to
// spare for the others, of which there may be very many.
func schedulesRelatedTo(files []queuefile.File, api *client.Client) lister[client.Schedule] {
	const smallPage = 100
	names, definitions := map[string]bool{}, map[string]bool{}
	for _, f := range files {
		if f.Kind() == kindSchedule {
			names[f.Name] = true
			definitions[definition(scheduleOf(&f))] = true
		}
	}
	isUnrelated := func(s client.Schedule) bool { return !names[s.Name] && !definitions[definition(s.ScheduleSettings)] }
	return func(ctx context.Context, list client.List) (page client.Page[client.Schedule], err error) {
		if len(names) == 0 {
			return page, nil
		}
		list.Limit = smallPage
		page, err = api.Schedules(ctx, list)
		page.Items = slices.DeleteFunc(page.Items, isUnrelated)
		return page, err
	}
}
