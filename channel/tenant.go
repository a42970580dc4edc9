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

// checkTenants rejects a channel that would give a message both a tenant and a group.
func (p *parser) checkTenants(c *Config) {
	namesTenant := func(s Step) bool {
		return s.Enqueue != nil && (s.Enqueue.TenantHeader != "" || s.Enqueue.TenantMember != "")
	}
	if c.Kafka != nil && c.Kafka.KeyAsGroup && slices.ContainsFunc(c.Steps, namesTenant) {
		p.fail("$.ingress.kafka.key_as_group", "cannot be combined with tenant_from, because a message cannot have both a group and a tenant")
	}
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
func (l *load) tenantFor(to *EnqueueStep) string {
	if l.group != "" { // A message cannot have both a group and a tenant, and ordering matters more than fair scheduling.
		return ""
	}
	tenant := l.delivery.nameAt(cmp.Or(string(to.TenantMember), to.TenantHeader))
	if !fsm.ValidTenant(tenant) {
		return ""
	}
	return tenant
}
