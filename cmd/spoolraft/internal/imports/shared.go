package imports

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/parallel"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// sampledLines is about how many lines of each read are looked up until a [sharedImport] is found.
const sampledLines = 200

// sharedImport is an earlier import of the same name whose keys lack the tenant.
type sharedImport struct {
	keys   importKeys
	found  atomic.Bool
	warned sync.Once
}

// adoptSharedKeys replaces the keys of the lines that a [sharedImport] has stored for this tenant.
func (im *importer) adoptSharedKeys(ctx context.Context, entries []entry, keys []string) error {
	shared, err := im.keysOf(ctx, im.shared.keys, entries)
	adopt := func(i int) error {
		stored, err := im.storedForTenant(ctx, shared[i])
		if stored {
			keys[i] = shared[i]
		}
		return err
	}
	if err == nil && !im.to.IsTopic {
		step := 1 + len(keys)/sampledLines
		err = parallel.Read((len(keys)+step-1)/step, func(i int) error { return adopt(i * step) })
		if err == nil && step > 1 && im.shared.found.Load() {
			err = parallel.Read(len(keys), adopt)
		}
	}
	if im.to.IsTopic || cannotLookUp(err) {
		// New keys would store such an import a second time.
		term.Notef(im.report.stderr, "warning: the tenant is left out of the keys, because checking for an earlier import requires a queue and the read scope. "+
			"Give each tenant its own --dedup-key, or equal lines count as already there")
		copy(keys, shared)
		im.keys, im.shared, err = im.shared.keys, nil, nil
	}
	return err
}

// storedForTenant reports whether a message was sent with the key, unless it was for another tenant.
func (im *importer) storedForTenant(ctx context.Context, key string) (bool, error) {
	stored, err := im.findKey(ctx, key)
	if stored == nil {
		return false, err
	}
	im.shared.found.Store(true)
	if stored.Handle == "" {
		im.shared.warned.Do(func() {
			term.Notef(im.report.stderr, "warning: an earlier import of this name has no tenant in its keys, and %v. "+
				"Those lines count as already there. If that import was for another tenant, use a new --dedup-key", errConsumed)
		})
		return true, nil
	}
	return stored.Tenant == im.template.Tenant, nil
}
