package apply

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
)

// Content is what a file says about one object. A topic's file has one for the topic, and one for each subscription.
type Content struct {
	Object
	File string
	// Digest identifies the settings, whatever the file's layout and comments are. Clusters store it, so a later
	// release must compute the same one.
	Digest string
}

// Contents returns the contents of the files, in their order.
func Contents(files []queuefile.File) (all []Content) {
	for _, f := range files {
		add := func(o Object, settings any) {
			sum := sha256.Sum256(encode(fieldsOf(settings))) // A map encodes its names in order.
			all = append(all, Content{Object: o, File: f.Path, Digest: hex.EncodeToString(sum[:8])})
		}
		switch own := (Object{f.Kind(), f.Name}); f.Kind() {
		case kindQueue:
			add(own, clientFields(f.Settings.To, f.Settings.Set))
		case kindSchedule:
			add(own, scheduleOf(&f))
		case kindTopic:
			add(own, topicOf(&f))
			for _, s := range f.Topic.Subscriptions {
				add(subscription(f.Name, s.Queue), optionsOf(s.Subscription))
			}
		}
	}
	return all
}
