package fsm_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"math"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestATokenEndsWithItsHMAC(t *testing.T) {
	tokens := []fsm.Token{{Sort: fsm.Lease}, {Sort: fsm.Handle, Moves: math.MaxUint32, Queue: math.MaxUint64, Message: math.MaxUint64}}
	for i, token := range tokens {
		secret := fsm.Secret(sha256.Sum256([]byte{byte(i)})) // Sealers with different secrets share their hashers.
		sealer := fsm.NewSealer(secret)
		text := sealer.Seal(token)
		b, err := base64.RawURLEncoding.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		body, got := b[:len(b)-12], b[len(b)-12:]
		h := hmac.New(sha256.New, secret[:])
		h.Write(body)
		if want := h.Sum(nil)[:12]; !hmac.Equal(got, want) {
			t.Errorf("%+v ends with %x, want %x", token, got, want)
		}
		if opened, err := sealer.Open(token.Sort, text); opened != token || err != nil {
			t.Errorf("%+v opens as %+v, %v", token, opened, err)
		}
	}
}
