// Package receipt converts between a lease token and the receipt handle that SQS clients get for it.
//
// A token is in URL-safe base64, whereas Amazon's handles are in standard base64, and Amazon's extended client
// for Python cuts a handle at its last hyphen. A handle is therefore the token in hexadecimal, which both
// alphabets contain. Both APIs accept both forms.
package receipt

import (
	"encoding/base64"
	"encoding/hex"
	"strings"
)

// maxLength is the length of Amazon's longest handle.
const maxLength = 1024

// Handle returns the receipt handle for a token that the cluster has sealed.
func Handle(token string) string {
	raw, _ := base64.RawURLEncoding.DecodeString(token) // A sealed token is valid.
	return hex.EncodeToString(raw)
}

// Token returns the token that a receipt handle stands for. It returns any other text unchanged.
func Token(text string) string {
	// A token's first byte is its small sort, which begins with 0 in hexadecimal and with A in base64.
	if !strings.HasPrefix(text, "0") || len(text) > maxLength {
		return text
	}
	raw, err := hex.DecodeString(text)
	if err != nil {
		return text
	}
	return base64.RawURLEncoding.EncodeToString(raw)
}
