package batch

import (
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// Awaited is one item of a wait. It has either an ID, or a Queue and a Key. If Err is set, the other fields have no meaning.
type Awaited struct {
	ID    string // not yet validated
	Queue string // shares no memory with the body, which a wait does not keep
	Key   fsm.Fingerprint
	Err   error
}

// DecodeAwaited decodes the body of a wait, which is always JSON.
func DecodeAwaited(body string) ([]Awaited, error) {
	var items []Awaited
	err := eachJSONItem(body, func(r *jsonscan.Reader) {
		var item Awaited
		item.Err = item.readJSON(r)
		items = append(items, item)
	})
	return items, err
}

var awaitedFields = []string{"id", "queue", "dedupString", "dedupHash"}

func (item *Awaited) readJSON(r *jsonscan.Reader) error {
	var send Send
	err := input.NextObject("item", r, awaitedFields, func(field int, value string) error {
		name := awaitedFields[field]
		text, ok := jsonscan.Text(value)
		switch {
		case !ok || text == "":
			return input.Errorf("The field %s of the item must be a string that is not empty", name)
		case name == "id":
			item.ID = text
		case name == "queue" && !fsm.ValidName(text):
			return input.Errorf("The field queue of the item must be the name of a queue")
		case name == "queue":
			item.Queue = strings.Clone(text)
		default:
			return send.setKeyJSON(name, value)
		}
		return nil
	})
	item.Key = send.Key
	hasOnlyID := item.ID != "" && item.Queue == "" && !send.Keyed
	hasOnlyKey := item.ID == "" && item.Queue != "" && send.Keyed
	if err == nil && !hasOnlyID && !hasOnlyKey {
		return input.Errorf("An item must have either id, or queue and one of dedupString and dedupHash")
	}
	return err
}
