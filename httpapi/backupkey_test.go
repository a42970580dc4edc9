package httpapi

import (
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
)

func TestABackupKeyCanOnlyBackUp(t *testing.T) {
	keys, err := ParseKeys(strings.NewReader("backup-key scopes=backup\none-spool-key scopes=backup spools=default\n"))
	if err != nil {
		t.Fatal(err)
	}
	s := newTestServer(t, &fakeBroker{}, func(c *Config) { c.AnyKey, c.Keys, c.Cluster = false, keys, &fakeCluster{} })
	for i := range operations {
		op := &operations[i]
		permitted := (&request{s: s, op: op}).permit(&apikey.Key{Scopes: ScopeBackup}, op.scope) == nil
		if op.scope != 0 && permitted != strings.HasPrefix(op.name, "cluster_backup") {
			t.Errorf("%s is permitted: %v", op.name, permitted)
		}
	}
	wantStatus(t, do(s, "GET", "/v1/key", "", "Authorization", "Bearer backup-key"), 403)
	if _, err := apikey.ParseRequest(`{"name":"job","scopes":["backup"]}`); err == nil {
		t.Error("the cluster would store a key with the scope backup")
	}
	confirmed := func() bool {
		var m dto.Metric
		return s.metrics.backupTime.Write(&m) == nil && m.GetGauge().GetValue() > 0
	}
	wantStatus(t, do(s, "GET", "/v1/cluster/backup", "", "Authorization", "Bearer one-spool-key"), 403)
	wantStatus(t, do(s, "POST", "/v1/cluster/backup/confirm", "", "Authorization", "Bearer one-spool-key"), 403)
	wantStatus(t, do(s, "GET", "/v1/cluster/backup", "", "Authorization", "Bearer backup-key"), 200)
	if confirmed() {
		t.Error("a backup counts as stored before the job has confirmed it")
	}
	wantStatus(t, do(s, "POST", "/v1/cluster/backup/confirm", "", "Authorization", "Bearer backup-key"), 204)
	wantStatus(t, do(s, "POST", "/v1/cluster/backup/confirm", "", "Authorization", "Bearer backup-key", headerBackupInterval, "60"), 204)
	wantStatus(t, do(s, "POST", "/v1/cluster/backup/confirm", "", "Authorization", "Bearer backup-key", headerBackupInterval, "6h"), 400)
	if !confirmed() {
		t.Error("the confirmation was not recorded")
	}
}
