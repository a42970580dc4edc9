// Package warning holds the warnings about a cluster or a queue. Each has a sentence for people, and a kind for programs.
//
// A kind never changes. The command line of 0.11.0 reads no kinds, and matches words of the sentences
// instead. Keep the words that its package internal/statustext lists while that release is supported.
package warning

// Warning is one warning, as the API shows it.
type Warning struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// List holds warnings as nodes exchange them. Its JSON field names are part of the peer protocol.
type List struct {
	Warnings     []string
	WarningKinds []string `json:",omitempty"` // the kind of each sentence; a node of 0.11.0 sends none
}

// Add adds a warning of one kind for each sentence.
func (l *List) Add(kind string, texts ...string) {
	for _, text := range texts {
		l.Warnings = append(l.Warnings, text)
		l.WarningKinds = append(l.WarningKinds, kind)
	}
}

// Append adds the warnings of another list, which may come from another node.
func (l *List) Append(other List) {
	for _, w := range other.Details() {
		l.Add(w.Kind, w.Text)
	}
}

// Details returns each sentence with its kind.
func (l *List) Details() (details []Warning) {
	for i, text := range l.Warnings {
		kind := Unknown
		if i < len(l.WarningKinds) {
			kind = l.WarningKinds[i]
		}
		details = append(details, Warning{kind, text})
	}
	return details
}
