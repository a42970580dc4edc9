package jsonscan

// AppendText appends valid UTF-8 as a JSON string. It uses the shortest escapes, so the result is never
// longer than another JSON encoding of text. That matters for message attributes, which arrive as JSON in a
// request header of limited size and are encoded again for a response header.
//
// jsontext.AppendQuote writes the same bytes, but makes BenchmarkJSON's deliveries of 1 KB 1.3 to 1.8 times as slow.
func AppendText(dst []byte, text string) []byte {
	const hexDigits = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i := range len(text) {
		c := text[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		dst = append(dst, text[start:i]...)
		start = i + 1
		switch c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\b':
			dst = append(dst, '\\', 'b')
		case '\f':
			dst = append(dst, '\\', 'f')
		case '\n':
			dst = append(dst, '\\', 'n')
		case '\r':
			dst = append(dst, '\\', 'r')
		case '\t':
			dst = append(dst, '\\', 't')
		default:
			dst = append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
		}
	}
	return append(append(dst, text[start:]...), '"')
}

// TextLen returns the number of bytes that [AppendText] appends.
func TextLen(text string) int {
	n := len(text) + len(`""`)
	for i := range len(text) {
		switch c := text[i]; {
		case c >= ' ' && c != '"' && c != '\\':
		case c >= ' ', c == '\b', c == '\f', c == '\n', c == '\r', c == '\t':
			n++
		default:
			n += len(`u0000`)
		}
	}
	return n
}
