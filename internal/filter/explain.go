package filter

import (
	"fmt"
	"strings"
)

// Explain is like [Filter.Match], and also gives the reason as a sentence.
func (f *Filter) Explain(m *Message) (matches bool, reason string) {
	if f.Empty() {
		return true, "There is no filter."
	}
	failed := f.root.mismatch(m, f.on)
	if failed == nil {
		return true, "The filter matches."
	}
	if f.CannotRead(m) {
		return false, "The filter cannot read the payload, which is not a JSON object, so the publish is refused."
	}
	return false, "The filter does not match, because " + f.objection(failed, m) + "."
}

// objection says why a top-level member rejects a message.
func (f *Filter) objection(m *member, message *Message) string {
	switch v := message.object(f.on); {
	case m.alternatives != nil:
		reasons := make([]string, len(m.alternatives))
		for i, o := range m.alternatives {
			reasons[i] = f.objection(o.mismatch(message, f.on), message)
		}
		return `no alternative of "$or" does: ` + strings.Join(reasons, "; ")
	case m.selectsTenant() && message.Tenant == "":
		return "the message has no tenant"
	case m.selectsTenant():
		return fmt.Sprintf("the tenant is %q instead of %s", message.Tenant, show(m.written))
	case f.on == OnAttributes && !v.is(anObject):
		return "the message has no attributes"
	case f.on == OnAttributes:
		return m.objection(v, "attribute", m.name)
	case !v.is(anObject):
		return "the payload is not a JSON object"
	default:
		return m.objection(v, "field", m.name)
	}
}

// objection says why the member at the given path rejects its parent object.
func (m *member) objection(parent value, noun, path string) string {
	var last value
	count := 0
	parent.anyAt(m.name, func(v value) bool {
		last, count = v, count+1
		return false
	})
	subject := fmt.Sprintf("the %s %.200q", noun, path)
	switch {
	case m.alternatives != nil:
		return fmt.Sprintf("no alternative of %.200q does", path)
	case count == 0:
		return subject + " has no value"
	case count > 1:
		return fmt.Sprintf("none of the %d values of %s does", count, subject)
	case m.nested == nil && last.is(aString):
		return fmt.Sprintf("%s is %.80q instead of %s", subject, last.text, show(m.written))
	case m.nested == nil:
		return fmt.Sprintf("%s is %.80s instead of %s", subject, last.text, show(m.written))
	}
	for i := range m.nested {
		if inner := &m.nested[i]; last.is(anObject) && !inner.match(last) {
			return inner.objection(last, noun, path+"."+inner.name)
		}
	}
	return subject + " is not an object"
}
