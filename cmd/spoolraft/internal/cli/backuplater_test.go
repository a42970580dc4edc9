package cli

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

const (
	wholeManifest = `{"clusterId":"c","index":7,"timeMs":1000,"spools":1,"queues":2,"messages":30,"dedupKeys":4,"later":[1],"lost":[]}`
	lostRange     = `{"spool":"s","queue":"q","queueNumber":2,"first":5,"count":3}`
)

// laterBackup forges a backup in format 99. It uses nothing of package snapshot, so it fails if that breaks
// the promise of FORMAT.md. Each block is a string that begins with its kind.
func laterBackup(manifest string) reply {
	table := crc32.MakeTable(crc32.Castagnoli)
	file := binary.LittleEndian.AppendUint32([]byte("SPOOLSNP"), 99)
	sum := crc32.Checksum(file, table)
	file = binary.LittleEndian.AppendUint32(file, sum)
	blocks := []string{"\x01a new header", "\x02\xf0a new record", "\x09a new block"}
	if manifest != "" {
		blocks = append(blocks, "\x04"+manifest[:1], "\x04"+manifest[1:])
	}
	for _, block := range append(blocks, "\x03a new end") {
		frame := binary.LittleEndian.AppendUint32([]byte{block[0]}, uint32(len(block)-1))
		sum = crc32.Update(crc32.Update(sum, table, frame), table, []byte(block[1:]))
		file = append(binary.LittleEndian.AppendUint32(append(file, frame...), sum), block[1:]...)
	}
	return reply{status: 200, header: map[string]string{"Content-Type": "application/octet-stream"}, body: string(file)}
}

func TestABackupOfALaterFormat(t *testing.T) {
	dir, later := t.TempDir(), laterBackup(wholeManifest)
	const summary = "cluster c after entry 7, at 1970-01-01T00:00:01Z: 2 queues, 30 messages, 4 remembered keys"
	if got, _ := run(t, "", []string{"backup", dir}, later); got.code != exit.Done || !strings.Contains(got.stdout, summary) {
		t.Errorf("into a directory: %+v", got)
	}
	if got, _ := run(t, "", []string{"backup", "confirm", dir}, reply{status: 204}); got.code != exit.Done {
		t.Errorf("its confirmation: %+v", got)
	}
	if got, _ := run(t, "", []string{"backup", "-", "--json"}, later); got.code != exit.Done || got.stdout != later.body || !strings.Contains(got.stderr, `"formatVersion":99`) {
		t.Errorf("as a stream: %+v", got)
	}
	if got := runAlone(later.body, []string{"backup", "verify", "-"}); got.code != exit.Failed || !strings.Contains(got.stderr, "run the version that wrote it") {
		t.Errorf("its verification: %+v", got)
	}
}

func TestABackupOfALaterFormatThatLacksPayloads(t *testing.T) {
	dir := t.TempDir()
	older := filepath.Join(dir, "spoolraft-20200102T030405.678Z.backup")
	if err := os.WriteFile(older, []byte(wholeBackup(t).body), 0o600); err != nil {
		t.Fatal(err)
	}
	got, _ := run(t, "", []string{"backup", dir, "--keep", "1"}, laterBackup(strings.Replace(wholeManifest, "[]", "["+lostRange+"]", 1)))
	if _, err := os.Stat(older); err != nil || got.code != 5 || !strings.Contains(got.stderr, "messages 2-5 to 2-7 of queue q in spool s") {
		t.Errorf("%+v, and the older backup: %v", got, err)
	}
	if got, requests := run(t, "", []string{"backup", "confirm", dir}, reply{status: 204}); got.code != exit.Failed || len(requests) > 0 {
		t.Errorf("its confirmation: %+v", got)
	}
}

func TestADamagedBackupOfALaterFormatFails(t *testing.T) {
	download := laterBackup(wholeManifest)
	whole := download.body
	bodies := []string{whole + "x", laterBackup("").body, laterBackup("{}").body}
	for i := range len(whole) {
		bodies = append(bodies, whole[:i], whole[:i]+string([]byte{whole[i] ^ 1})+whole[i+1:])
	}
	dir := t.TempDir()
	for _, download.body = range bodies {
		got, _ := run(t, "", []string{"backup", dir}, download)
		if left, _ := os.ReadDir(dir); got.code != exit.Failed || len(left) > 0 {
			t.Fatalf("%q: %+v, left %v", download.body, got, left)
		}
	}
}
