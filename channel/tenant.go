package channel

import (
	"net/textproto"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

const tenantSources = "a path into the JSON body such as $.account, or the name of a header that holds no credential and does not start with Spooler-"

// isTenantSource reports whether s is a valid tenant_from. It excludes credentials, because the
// read scope reveals the names of tenants. It excludes the queue API's headers, because the API
// rejects a delivery that has one.
func isTenantSource(s string) bool {
	if strings.HasPrefix(s, memberPrefix) {
		return isMember(s)
	}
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

// tenantFor returns the tenant of the message that a step stores. It returns "" if the delivery
// has no valid tenant, because fairness is no reason to lose a message.
func (l *load) tenantFor(to *EnqueueStep) (tenant string) {
	switch {
	case l.group != "": // The record comes from a calling channel, and its order takes precedence.
	case to.TenantMember != "":
		tenant, _ = to.TenantMember.keyIn(l.delivery.Body)
	case len(l.delivery.Header[to.TenantHeader]) == 1:
		tenant = strings.Trim(l.delivery.Header[to.TenantHeader][0], " \t")
	}
	if !fsm.ValidTenant(tenant) {
		return ""
	}
	return tenant
}
