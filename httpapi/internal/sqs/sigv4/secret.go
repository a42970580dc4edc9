package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"hash"
	"strings"
	"sync"
	"sync/atomic"
)

const accessKeyIDLength = 24

// DeriveID returns the access key id of the API key with this digest. The id is sent in clear text, so it
// is derived with an HMAC and reveals nothing about the digest.
func DeriveID(master []byte, digest [sha256.Size]byte) string {
	return base32.StdEncoding.EncodeToString(sign(master, "id"+string(digest[:])))[:accessKeyIDLength]
}

// ValidID reports whether id has the length of an access key id from [DeriveID].
func ValidID(id string) bool { return len(id) == accessKeyIDLength }

// DeriveSecret returns the secret access key of the API key with this digest.
func DeriveSecret(master []byte, digest [sha256.Size]byte) string {
	return base64.RawURLEncoding.EncodeToString(sign(master, "secret"+string(digest[:])))
}

func sign(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// Secret is a secret access key. For each service, it caches the signing key of the last valid request. It
// is safe for concurrent use.
type Secret struct {
	text string
	last [len(services)]atomic.Pointer[signingKey]
}

// NewSecret returns the secret with this text.
func NewSecret(text string) *Secret { return &Secret{text: text} }

// signingKey is the key of one day, region and service.
type signingKey struct {
	scope string
	macs  sync.Pool
}

// signingKey returns the signing key for a credential scope. The parameter last is the cached key, which
// is reused if it has the same scope.
func (s *Secret) signingKey(last *signingKey, scope string) *signingKey {
	if last != nil && last.scope == scope {
		return last
	}
	key := []byte("AWS4" + s.text)
	for part := range strings.SplitSeq(scope, "/") {
		key = sign(key, part)
	}
	return &signingKey{scope: strings.Clone(scope), macs: sync.Pool{New: func() any { return hmac.New(sha256.New, key) }}}
}

func (k *signingKey) appendSignature(b, text []byte) []byte {
	mac := k.macs.Get().(hash.Hash)
	defer k.macs.Put(mac)
	mac.Reset()
	mac.Write(text)
	return mac.Sum(b)
}
