package channel

import (
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"net/textproto"
	"strings"
)

// generalForm is the signature form for any provider that sends an HMAC of the body in one header.
const generalForm = "hmac"

var (
	hashes    = map[string]func() hash.Hash{"sha1": sha1.New, "sha256": sha256.New, "sha512": sha512.New}
	encodings = map[string]func(string) ([]byte, error){"hex": hex.DecodeString, "base64": decodeAnyBase64}

	toStandardBase64 = strings.NewReplacer("-", "+", "_", "/")
)

// decodeAnyBase64 accepts both alphabets, with or without padding.
func decodeAnyBase64(text string) ([]byte, error) {
	return base64.RawStdEncoding.DecodeString(toStandardBase64.Replace(strings.TrimRight(text, "=")))
}

// hmacOptions holds the fields of a signature that only the general form has.
type hmacOptions struct {
	header, hash, encoding, prefix string

	givenAt string // the path of one of these fields; "" if the signature has none
}

// hmacFields adds the fields of the general form to those of a signature.
func (p *parser) hmacFields(known fields) *hmacOptions {
	o := &hmacOptions{hash: "sha256", encoding: "hex"}
	for name, read := range (fields{
		"header":   p.text(&o.header, isFieldName, "a valid header name"),
		"hash":     p.text(&o.hash, func(s string) bool { return hashes[s] != nil }, `"sha1", "sha256" or "sha512"`),
		"encoding": p.text(&o.encoding, func(s string) bool { return encodings[s] != nil }, `"hex" or "base64"`),
		"prefix":   p.text(&o.prefix, isFieldValue, "the text that precedes the signature in its header, such as sha256="),
	}) {
		known[name] = func(at string, raw []byte) { o.givenAt = at; read(at, raw) }
	}
	return o
}

// hmacForm returns the form that the options describe, or nil if the signature has a provider's form.
func (p *parser) hmacForm(at, form string, o *hmacOptions) *signatureForm {
	if form != generalForm {
		if o.givenAt != "" {
			p.fail(o.givenAt, "is allowed only with the form "+generalForm)
		}
		return nil
	}
	if o.header == "" {
		p.fail(at+".header", "is missing")
	}
	return &signatureForm{
		headers: []string{textproto.CanonicalMIMEHeaderKey(o.header)}, hash: hashes[o.hash],
		read: func(values []string) (signed, bool) { return oneCode(values[0], o.prefix, encodings[o.encoding]) },
	}
}
