// Package sigv4 verifies AWS Signature Version 4 for the services sqs, sns and sts. It also derives the
// access key id and the secret access key that an AWS client uses in place of a spoolraft API key.
//
// A secret is computed from a master key and the digest of an API key, and is never stored. No error
// contains a secret, a session token or the expected signature.
package sigv4
