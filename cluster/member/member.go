// Package member names the nodes of a cluster.
package member

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ID identifies a node as "<node>/<instance>". Raft uses it as both the server's id and its
// address. The instance id is generated when the data directory is created.
type ID string

// IDOf returns the id of a node.
func IDOf(node, instance string) ID { return ID(node + "/" + instance) }

// Node returns the name that the operator gave to the node.
func (r ID) Node() string {
	node, _, _ := strings.Cut(string(r), "/")
	return node
}

// Instance returns the part that distinguishes two nodes with the same name.
func (r ID) Instance() string {
	_, instance, _ := strings.Cut(string(r), "/")
	return instance
}

const instanceBytes = 8

// NewInstance returns a random instance id.
func NewInstance() string {
	b := make([]byte, instanceBytes)
	rand.Read(b)
	return hex.EncodeToString(b)
}

const nodePattern = `^[A-Za-z0-9][A-Za-z0-9._-]{0,62}`

var (
	validNode = regexp.MustCompile(nodePattern + "$")
	validID   = regexp.MustCompile(fmt.Sprintf("%s/[^/]{%d}$", nodePattern, 2*instanceBytes))
)

// ValidNode reports whether a node may have that name.
func ValidNode(s string) bool { return validNode.MatchString(s) }

// Valid reports whether the id is well formed.
func (r ID) Valid() bool { return validID.MatchString(string(r)) }

// ClusterOf returns the id of the cluster that these initial members bootstrap. Instance ids
// are random and generated once, so no two clusters have the same id.
func ClusterOf(initial []ID) string {
	instances := make([]string, len(initial))
	for i, f := range initial {
		instances[i] = f.Instance()
	}
	slices.Sort(instances)
	sum := sha256.Sum256([]byte(strings.Join(instances, "\n")))
	return hex.EncodeToString(sum[:16])
}
