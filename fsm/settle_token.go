package fsm

import (
	"crypto/hmac"
	"encoding/base64"
	"encoding/binary"
	"errors"

	"github.com/spoolraft/spoolraft/fsm/internal/mac"
	"github.com/spoolraft/spoolraft/internal/decode"
)

// TokenSort distinguishes the kinds of token: a lease identifies one delivery of a message, and a
// handle identifies a message without leasing it.
type TokenSort uint8

// The sorts of token. Their numeric values are part of the token format.
const (
	Lease  TokenSort = 1
	Handle TokenSort = 2
	// ResultToken proves that its bearer has sent a message. No command takes it, and its Moves is 0.
	ResultToken TokenSort = 3
)

// Token identifies a message at one point in its life. Moves is the number of state changes that the
// message had been through by then. A [Handle] can identify a message in any state. Both sorts of token
// become stale with the message's next state change.
type Token struct {
	Sort    TokenSort
	Moves   uint32
	Queue   uint64
	Message uint64
}

// ErrInvalidToken reports that a string is not a token of this cluster, or is the wrong kind of token: a
// lease where a message handle is expected, or the reverse.
var ErrInvalidToken = errors.New("invalid token")

const (
	tokenMACBytes = 12
	maxTokenBytes = 1 + 10 + 10 + 5 + tokenMACBytes
)

var tokenEncoding = base64.RawURLEncoding.Strict()

// Sealer converts tokens to opaque strings and back. The strings carry a truncated HMAC-SHA256
// under the cluster's secret, so that clients cannot forge or alter them.
type Sealer struct{ secret Secret }

// Seal returns the string form of t.
func (s Sealer) Seal(t Token) string {
	var buf [maxTokenBytes]byte
	b := append(buf[:0], byte(t.Sort))
	b = binary.AppendUvarint(b, t.Queue)
	b = binary.AppendUvarint(b, t.Message)
	b = binary.AppendUvarint(b, uint64(t.Moves))
	sum := mac.Sum(s.secret, b)
	return tokenEncoding.EncodeToString(append(b, sum[:tokenMACBytes]...))
}

// Open decodes a token. It returns [ErrInvalidToken] if text is not a token of this cluster, or
// not of the given sort.
func (s Sealer) Open(sort TokenSort, text string) (Token, error) {
	if len(text) > tokenEncoding.EncodedLen(maxTokenBytes) {
		return Token{}, ErrInvalidToken
	}
	var buf [maxTokenBytes + 2]byte
	b, err := tokenEncoding.AppendDecode(buf[:0], []byte(text)) // The decoder ignores newlines, so the length check below rejects text that contains them.
	if err != nil || len(text) != tokenEncoding.EncodedLen(len(b)) || len(b) <= tokenMACBytes || b[0] != byte(sort) {
		return Token{}, ErrInvalidToken
	}
	body, got := b[:len(b)-tokenMACBytes], b[len(b)-tokenMACBytes:]
	want := mac.Sum(s.secret, body)
	if !hmac.Equal(got, want[:tokenMACBytes]) {
		return Token{}, ErrInvalidToken
	}
	d := decoder{Reader: decode.From(body[1:])}
	t := Token{Sort: sort, Queue: d.Uvarint(), Message: d.Uvarint(), Moves: d.Uint32()}
	if d.End() != nil {
		return Token{}, ErrInvalidToken
	}
	return t, nil
}
