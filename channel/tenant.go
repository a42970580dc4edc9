package channel

import (
	"cmp"
	"net/textproto"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

const nameSources = "a path into the JSON body such as $.account, or the name of a header that holds no credential and does not start with Spooler-"

// isNameHeader reports whether tenant_from or group_from may name a header. It excludes headers that hold credentials,
// because any API key with the read scope can see those names. It also excludes the queue API's Spooler- headers, because
// the API rejects a channel delivery that has one.
func isNameHeader(s string) bool {
	name := textproto.CanonicalMIMEHeaderKey(s)
	return isFieldName(s) && !slices.Contains(neverForwarded, name) && !isSignatureHeader(name) && !strings.HasPrefix(name, "Spooler-")
}

// TenantHeaders returns the canonical names of the headers that the enqueue steps take tenants from.
func (c *Config) TenantHeaders() (names []string) {
	for _, step := range c.Steps {
		if step.Enqueue != nil && step.Enqueue.TenantHeader != "" {
			names = append(names, step.Enqueue.TenantHeader)
		}
	}
	return names
}

// tenantFor returns the tenant for the message that an enqueue step sends to a queue, or "" if the
// delivery has no valid tenant. An invalid tenant is not an error, because tenants only affect fair
// scheduling, which is not worth losing a message for.
//
// A called channel that names no group itself leaves a Kafka record's group as the reading channel made it. A tenant
// would split that group, and so break the order that the reading channel asks for.
func (l *load) tenantFor(c *Config, to *EnqueueStep) string {
	if inheritsGroup := l.group != "" && !c.namesGroup(to); inheritsGroup {
		return ""
	}
	tenant := l.delivery.nameAt(cmp.Or(string(to.TenantMember), to.TenantHeader))
	if !fsm.ValidTenant(tenant) {
		return ""
	}
	return tenant
}
