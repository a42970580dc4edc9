package storage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// sumMember is the last member of a sealed JSON object, and holds the checksum of everything before it.
const sumMember = `"sum":`

// SealJSON appends the checksum, as a "sum" member, to a non-empty JSON object.
func SealJSON(object []byte) []byte {
	object = bytes.TrimSpace(bytes.TrimSuffix(bytes.TrimSpace(object), []byte("}")))
	object = append(object[:len(object):len(object)], ',')
	return fmt.Appendf(object, "%s\"%08x\"}\n", sumMember, crc32.Checksum(object, castagnoli))
}

// UnsealJSON decodes a document from the file at path, and verifies its checksum if it has one.
func UnsealJSON(path string, data []byte, into any) error {
	if err := json.Unmarshal(data, into); err != nil {
		return DamagedError{path, "it cannot be read", err}
	}
	at := bytes.LastIndex(data, []byte(sumMember))
	if at < 0 {
		return nil // The document was stored without a checksum.
	}
	if want := SealJSON(append(data[:at-1:at-1], '}')); !bytes.Equal(bytes.TrimSpace(data), bytes.TrimSpace(want)) {
		return DamagedError{path, "it fails its checksum", nil}
	}
	return nil
}

// sealJSONFile adds a checksum to the JSON document at path, unless the document already has one.
func sealJSONFile(path string) error {
	data, err := os.ReadFile(path)
	if err != nil || bytes.Contains(data, []byte(sumMember)) {
		return err
	}
	return durable.WriteFile(path, SealJSON(data))
}
