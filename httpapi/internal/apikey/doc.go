// Package apikey determines what an API key may do. Keys come from a node's key [File] and from the
// cluster's replicated state, which stores a JSON [Document] for each key. A [Store] combines both, and
// derives AWS credentials from them.
//
// These invariants hold:
//
//   - Only the digest of a key is kept, and no error quotes a key.
//   - A key that is in both the file and the cluster may do only what both allow.
//   - A revoked key remains as a document without scopes. Otherwise a node that still has the key in its
//     file would accept it again. The oldest such documents are deleted to make room for new keys, but
//     never one whose key a node has reported to be in its file.
//   - A document that this version cannot fully parse grants nothing.
//   - Permissions come with a permit, by which the cluster refuses them once they are out of date.
//   - A key that this node does not know is rejected only after the leader was asked.
//
// The section "API keys" of httpapi/DESIGN.md gives the reasons.
package apikey
