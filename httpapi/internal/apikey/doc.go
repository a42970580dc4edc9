// Package apikey determines what an API key may do. Keys come from a node's key [File] and from documents
// that the cluster stores. A [Store] combines both, and derives AWS credentials from them.
//
// These invariants hold:
//
//   - Only the digest of a key is kept, and no error quotes a key.
//   - A key that is in both the file and the cluster may do only what both allow.
//   - A revoked key remains as a document without scopes, because the key may still be in a node's file.
//     Once a node has reported that its file has the key, the document is never evicted.
//   - A document that this version cannot fully parse grants nothing.
//   - A key that this node does not know is rejected only after the leader was asked.
//
// The section "API keys" of httpapi/DESIGN.md gives the reasons.
package apikey
