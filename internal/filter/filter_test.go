package filter

import (
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func mustParse(t testing.TB, policy string, on Scope) *Filter {
	t.Helper()
	f, err := Parse(policy, on)
	if err != nil {
		t.Fatalf("Parse(%s): %v", policy, err)
	}
	return f
}

// conditionCases holds test cases. Each has a list of conditions, JSON values that match the list, and
// JSON values that do not.
var conditionCases = []struct{ conditions, matching, other string }{
	{`["paid", "sent"]`, `["paid", "sent", ["lost", "paid"]]`, `["Paid", "paid ", ["lost"], [], 1, null]`},
	{`[301.5]`, `[301.5, 3.015e2, [1, 301.5]]`, `[301, "301.5"]`},
	{`[1234567890123456789]`, `[1234567890123456789, 1.234567890123456789e18]`, `[1234567890123456788, 1234567890123456790]`},
	{`[{"anything-but": 9007199254740993}]`, `[9007199254740992]`, `[9007199254740993]`},
	{`[{"numeric": [">", 1234567890123456788, "<", 1234567890123456790]}]`, `[1234567890123456789]`, `[1234567890123456788, 1234567890123456790]`},
	{`[{"numeric": [">", 0]}]`, `[1e-999, [1e99999999999999999999]]`, `[0e999, [-1e999]]`},
	{`["5"]`, `["5"]`, `[5]`},
	{`[true, null]`, `[[true], [null]]`, `[[false], "true", "null", 1]`},
	{`[{"prefix": "re"}]`, `["re", "refund"]`, `["Re", "are", 1]`},
	{`[{"suffix": ".png"}]`, `["a.png"]`, `["a.PNG", "a.png.exe"]`},
	{`[{"equals-ignore-case": "été"}]`, `["ÉTÉ", "Été"]`, `["ete", "étés"]`},
	{`[{"wildcard": "*/src/*.js"}]`, `["a/src/b.js", "/src/.js", "a/src/b/src/c.js.js"]`, `["a/src.js", "a/src/b.json"]`},
	{`[{"wildcard": "ab*ba"}]`, `["abba"]`, `["aba"]`},
	{`[{"wildcard": "a\\*\\\\"}]`, `["a*\\"]`, `["ab\\"]`},
	{`[{"cidr": "10.0.0.0/24"}]`, `["10.0.0.0", "10.0.0.255"]`, `["10.1.1.0", "10.0.0", "::1", 10]`},
	{`[{"cidr": "2001:db8::/32"}]`, `["2001:DB8::1"]`, `["2001:db9::1", "10.0.0.1"]`},
	{`[{"numeric": ["=", 0]}]`, `[0, -0.0]`, `[0.00001, "0"]`},
	{`[{"numeric": ["<", 0]}]`, `[-0.00001, -1e9]`, `[0, "-1"]`},
	{`[{"numeric": [">", 0, "<=", 150]}]`, `[0.00001, 150, [-1, 7]]`, `[0, 150.00001, [-1, 151]]`},
	{`[{"numeric": [">=", 1, "<", 2]}]`, `[1]`, `[2]`},
	{`[{"anything-but": "a"}]`, `["b", 1, ["a", "b"]]`, `["a", ["a"], []]`},
	{`[{"anything-but": [100, 500]}]`, `[101, [100, 50]]`, `[100, 5e2, [100, 500]]`},
	{`[{"anything-but": {"prefix": "order-"}}]`, `["order_1"]`, `["order-1"]`},
	{`[{"anything-but": {"suffix": ["a", "b"]}}]`, `["abc"]`, `["ca", "cb"]`},
	{`[{"anything-but": {"wildcard": "*ball"}}]`, `["balls"]`, `["football"]`},
	{`[{"exists": true}]`, `["a", 0, [false]]`, `["", [null], []]`},
	{`[{"exists": false}]`, `[[]]`, `["a", 0, [null]]`},
	{`[{"exists": false}, "a"]`, `[[], "a"]`, `["b"]`},
}

// Each value is tested as a field of the payload and as an attribute with a type.
func TestConditions(t *testing.T) {
	for _, c := range conditionCases {
		policy := `{"x": ` + c.conditions + `}`
		for list, want := range map[string]bool{c.matching: true, c.other: false} {
			var values []json.RawMessage
			if err := json.Unmarshal([]byte(list), &values); err != nil {
				t.Fatal(err)
			}
			for _, value := range values {
				a := Attribute{"x", "Number", string(value)}
				if value[0] == '[' {
					a.Type = "String.Array"
				} else if json.Unmarshal(value, &a.Value) == nil {
					a.Type = "String"
				}
				m := NewMessage([]Attribute{a}, `{"x": `+string(value)+`}`)
				for _, on := range []Scope{OnAttributes, OnPayload} {
					if got := mustParse(t, policy, on).Match(m); got != want {
						t.Errorf("%s on %s in scope %d = %v, want %v", policy, value, on, got, want)
					}
				}
			}
		}
	}
}

func TestAttributeTypes(t *testing.T) {
	for _, c := range []struct {
		policy     string
		attributes []Attribute
		want       bool
	}{
		{`{"x": [5]}`, []Attribute{{"x", "", "5.0"}}, true},
		{`{"x": ["5.0"]}`, []Attribute{{"x", "", "5.0"}}, true},
		{`{"x": [5]}`, []Attribute{{"x", "", "05"}}, false},
		{`{"x": [{"anything-but": "5"}]}`, []Attribute{{"x", "", "5"}}, false},
		{`{"x": [{"anything-but": 5}]}`, []Attribute{{"x", "", "5"}}, false},
		{`{"x": [true]}`, []Attribute{{"x", "", "true"}}, true},
		{`{"x": [true]}`, []Attribute{{"x", "String", "true"}}, false},
		{`{"x": [5]}`, []Attribute{{"x", "", "5 "}}, false},
		{`{"x": ["a"]}`, []Attribute{{"x", "", `["a"]`}}, false},
		{`{"x": [5]}`, []Attribute{{"x", "Number.int", "+05"}}, true},
		{`{"x": ["a"]}`, []Attribute{{"x", "String.custom", "a"}}, true},
		{`{"x": [{"exists": true}]}`, []Attribute{{"x", "Binary", "YQ=="}, {"y", "", "a"}}, false},
		{`{"x": [{"anything-but": "a"}]}`, []Attribute{{"y", "", "b"}}, false},
		{`{"x": [{"exists": false}]}`, []Attribute{{"y", "", "a"}}, true},
		{`{"x": [{"exists": false}]}`, nil, false},
		{`{"a.b": ["c"]}`, []Attribute{{"a.b", "", "c"}}, true},
		{`{"$or": [{"prefix": "a"}, {"suffix": "b"}]}`, []Attribute{{"$or", "", "ax"}}, true},
		{`{}`, nil, true},
		{``, nil, true},
	} {
		if got := mustParse(t, c.policy, OnAttributes).Match(NewMessage(c.attributes, "")); got != c.want {
			t.Errorf("%s on %v = %v, want %v", c.policy, c.attributes, got, c.want)
		}
	}
}

func TestPayloadStructure(t *testing.T) {
	const either = `{"a": [1], "$or": [{"b": [2]}, {"c": {"$or": [{"d": [3]}, {"e": [4]}]}}]}`
	for _, c := range []struct {
		policy, payload string
		want            bool
	}{
		{`{"a": [1], "b": [2]}`, `{"a": 1, "b": 2, "c": 3}`, true},
		{`{"a": [1], "b": [2]}`, `{"a": 1}`, false},
		{either, `{"a": 1, "b": 2}`, true},
		{either, `{"a": 1, "c": {"e": 4}}`, true},
		{either, `{"a": 1, "e": 4}`, false},
		{either, `{"b": 2}`, false},
		{`{"a": {"b": [1], "c": [2]}}`, `{"a": [0, [{"b": 1, "c": 2}]]}`, true},
		{`{"a": {"b": [1], "c": [2]}}`, `{"a": [{"b": 1}, {"c": 2}]}`, false},
		{`{"a": {"prefix": ["x"]}}`, `{"a": {"prefix": "x"}}`, true},
		{`{"a.b.c": [1]}`, `{"a": [{"b": {"c": 0}}, {"b": {"c": 1}}]}`, true},
		{`{"a.b.c": [1]}`, `{"a": {"d": 1}, "a.b": {"c": 1}}`, true},
		{`{"a.b.c.d": [1]}`, `{"a.b": {"c.d": 1}}`, true},
		{`{"a.b": [{"exists": false}]}`, `{"a": {"b": 1}}`, false},
		{`{"a": [{"exists": true}]}`, `{"a": {"b": 1}}`, false},
		{`{"a": {"b": [{"exists": false}]}}`, `{"c": 1}`, true},
		{`{"a": {"b": [{"exists": false}]}}`, `{"a": {"b": 1}}`, false},
		{`{"a": [null]}`, `{"a": null}`, true},
		{`{"a": [null]}`, `{"b": null}`, false},
		{`{"a": [1]}`, `{"b": 1e999, "\u0061": 1}`, true},
		{`{"a": [1]}`, ` { "a" : 0 , "b" : "\"}" , "a" : [ [ ] , [ [ 0 ] , 1 ] ] } `, true},
		{`{"a": [1]}`, `{"a": 1, "a": 0}`, false},
		{`{"a": [{"prefix": "x"}]}`, `{"\ud800": 0, "a": "x\ud800"}`, true},
		{`{"a": [1]}`, `[{"a": 1}]`, false},
		{`{"a": [1]}`, `{"a": 1} x`, false},
		{`{"a": [{"exists": false}]}`, `text`, false},
		{`{}`, `text`, true},
	} {
		if got := mustParse(t, c.policy, OnPayload).Match(NewMessage(nil, c.payload)); got != c.want {
			t.Errorf("%s on %s = %v, want %v", c.policy, c.payload, got, c.want)
		}
	}
}

func nested(levels int) string {
	return strings.Repeat(`{"a": `, levels) + "[1]" + strings.Repeat("}", levels)
}

func withConditions(n int) string { return `{"a": [` + strings.Repeat("1,", n-1) + `1]}` }

func TestErrorsSayWhatIsWrong(t *testing.T) {
	mustParse(t, nested(maxLevels), OnPayload)
	mustParse(t, withConditions(maxConditions), OnPayload)
	for policy, want := range map[string]string{
		`{'a': ['b']}`:                 "not valid JSON",
		`{"a": [1]} {}`:                "not valid JSON",
		"{\"a\": [\"\xff\"]}":          "UTF-8",
		`null`:                         "must be a JSON object",
		`{"a": [1e999]}`:               "too large",
		`{"a": [1], "\u0061": [2]}`:    `"a" twice`,
		`{"a": "b"}`:                   `such as ["b"]`,
		`{"a": {"numeric": [">", 1]}}`: `such as [{"numeric":[">",1]}]`,
		`{"a": []}`:                    "empty list",
		`{"a": {}}`:                    "empty object",
		`{"a": [[1]]}`:                 "cannot contain a list",
		`{"a": [{}]}`:                  "exactly one operator",
		`{"a": [{"prefix": "a", "suffix": "b"}]}`:        "exactly one operator",
		`{"a": [{"prefx": "b"}]}`:                        `{"prefx":"b"} of "a" is invalid: the operators are`,
		`{"a": [{"prefix": 1}]}`:                         "prefix needs a string",
		`{"a": [{"exists": "true"}]}`:                    "true or false",
		`{"a": [{"cidr": "10.0.0.1"}]}`:                  "needs a network",
		`{"a": [{"wildcard": "a\\"}]}`:                   "backslash",
		`{"a": [{"numeric": [">", "1"]}]}`:               "numeric needs",
		`{"a": [{"numeric": ["!=", 1]}]}`:                "numeric needs",
		`{"a": [{"numeric": ["<", 5, ">", 1]}]}`:         "a lower and then an upper bound",
		`{"a": [{"numeric": [">", 5, "<=", 5]}]}`:        "no number lies between",
		`{"a": [{"anything-but": []}]}`:                  "anything-but needs",
		`{"a": [{"anything-but": {"exists": true}}]}`:    "anything-but needs",
		`{"a": [{"anything-but": [{"exists": false}]}]}`: "anything-but needs",
		`{"$or": [{"a": [1]}]}`:                          "two or more",
		`{"$or": [{"a": [1]}, {}]}`:                      "not empty",
		nested(maxLevels + 1):                            "8 levels",
		withConditions(maxConditions + 1):                "200 conditions",
		strings.Repeat(" ", maxSize) + "{}":              "at most 16384",
	} {
		if _, err := Parse(policy, OnPayload); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%.60s) = %v, want an error with %q", policy, err, want)
		}
	}
	if _, err := Parse(nested(2), OnAttributes); err == nil || !strings.Contains(err.Error(), "only a filter on the payload") {
		t.Errorf("a nested filter on attributes got %v", err)
	}
}

func TestEqual(t *testing.T) {
	if !Equal(`{"a":[1],"b":["x"]}`, ` {"b": ["x"], "a": [1.0]}`) || !Equal("", "{ }") {
		t.Error("equal filters differ")
	}
	if Equal(`{"a":[1]}`, `{"a":["1"]}`) || Equal("{", "[") || Equal(`{"a":[9007199254740993]}`, `{"a":[9007199254740992]}`) {
		t.Error("different filters are equal")
	}
}

func TestDecimalsAgreeWithRationals(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		texts := rapid.SliceOfN(rapid.StringMatching(`[-+]?[019]{1,4}(\.[019]{0,4})?([eE][-+]?[0-3])?`), 20, 20).Draw(t, "numbers")
		for _, a := range texts {
			for _, b := range texts {
				x, _ := new(big.Rat).SetString(a)
				y, _ := new(big.Rat).SetString(b)
				if got := decimalOf(a).compare(decimalOf(b)); got != x.Cmp(y) {
					t.Fatalf("%s compared with %s = %d", a, b, got)
				}
			}
		}
	})
}

func TestExplanationsAndTenants(t *testing.T) {
	const acme = `{"$tenant": ["acme"]}`
	for _, c := range []struct {
		on                            Scope
		policy, tenant, payload, want string
	}{
		{OnAttributes, acme, "acme", "", "The filter matches"},
		{OnPayload, `{"$or": [{"a": [1]}, {"$tenant": [42]}]}`, "42", "text", "The filter matches"},
		{OnAttributes, `{"$tenant": [{"exists": false}]}`, "", "", "The filter matches"},
		{OnAttributes, `{"$tenant": [1000]}`, "1e3", "", `the tenant is "1e3"`},
		{OnAttributes, `{"$tenant": [1000]}`, "1000.0", "", `the tenant is "1000.0"`},
		{OnPayload, `{"$tenant": {"id": [1]}}`, "", `{"$tenant": {"id": 1}}`, "The filter matches"},
		{OnPayload, acme, "", `{"$tenant": "acme"}`, "has no tenant"},
		{OnPayload, acme, "other", `{"$tenant": "acme"}`, `the tenant is "other" instead of ["acme"]`},
		{OnAttributes, `{"a": [{"exists": false}]}`, "acme", "", "has no attributes"},
		{OnPayload, `{"a": [1]}`, "", "text", "not a JSON object"},
		{OnPayload, `{"a": {"b": [1], "c": [2]}}`, "", `{"a": {"b": 1, "c": "2"}}`, `the field "a.c" is "2" instead of [2]`},
		{OnPayload, `{"a": {"b": [1]}}`, "", `{"a": 1}`, `"a" is not an object`},
		{OnPayload, `{"$or": [{"a": [1]}, {"b": [1]}]}`, "", `{"b": [2, 3]}`, `"a" has no value; none of the 2 values of the field "b"`},
	} {
		f, m := mustParse(t, c.policy, c.on), NewMessage(nil, c.payload)
		m.Tenant = c.tenant
		if matches, reason := f.Explain(m); matches != f.Match(m) || !strings.Contains(reason, c.want) {
			t.Errorf("%+v: got %v and %q", c, matches, reason)
		}
	}
}

func TestWarnings(t *testing.T) {
	for policy, want := range map[string]string{
		`{"$tenant": ["acme"], "vip": [true], "a": [1, 2], "$or": [{"a": [2]}, {"a": [{"exists": true}]}]}`: "",

		`{"tenant": ["acme"]}`:      `write "$tenant"`,
		`{"$Tenant": ["acme"]}`:     "lower case",
		`{"$tenant": ["Acme Inc"]}`: "No message has the tenant",
		`{"$tenant": [12e3]}`:       "quotation marks",
		`{"group": ["a"]}`:          "only an attribute",
		`{"": ["a"]}`:               "No message has the attribute",
		`{"a": [null]}`:             "never null",
		`{"a": ["order.*"]}`:        "wildcard",

		`{"a": [{"numeric": [">=", 9007199254740993, "<=", 9007199254740992]}]}`:    "no number lies",
		`{"a": [{"prefix": "x"}], "$or": [{"a": ["y"]}, {"b": [1]}]}`:               "No single value",
		`{"a": [{"exists": false}], "$or": [{"a": [{"prefix": "y"}]}, {"b": [1]}]}`: "No single value",
	} {
		if got := strings.Join(mustParse(t, policy, OnAttributes).Warnings(), " "); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", policy, got, want)
		}
	}
}

func TestWildcardAgreesWithRegexp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.StringMatching(`[ab*]{0,6}`).Draw(t, "pattern")
		c, err := parseWildcard(pattern)
		if err != nil {
			t.Fatal(err)
		}
		reference := regexp.MustCompile("^" + strings.ReplaceAll(pattern, "*", ".*") + "$")
		for _, text := range rapid.SliceOfN(rapid.StringMatching(`[ab]{0,6}`), 20, 20).Draw(t, "texts") {
			if got := c(value{kind: aString, text: text}); got != reference.MatchString(text) {
				t.Fatalf("%q on %q = %v", pattern, text, got)
			}
		}
	})
}

func TestMessageIsParsedOnce(t *testing.T) {
	m := NewMessage([]Attribute{{"a", "String.Array", "[1]"}}, `{"a": [1]}`)
	for _, on := range []Scope{OnAttributes, OnPayload} {
		f := mustParse(t, `{"a": [1]}`, on)
		// The first match parses the message and may allocate. AllocsPerRun treats that call as a warm-up and does
		// not count it.
		if allocations := testing.AllocsPerRun(10, func() { f.Match(m) }); allocations != 0 {
			t.Errorf("a later match in scope %d made %v allocations", on, allocations)
		}
	}
}

// Matching must not allocate memory for each value of a payload, because the memory budget counts only the
// payload itself.
func TestMatchingAllocatesNothingForEachValue(t *testing.T) {
	const n = 50_000
	f := mustParse(t, `{"$or": [{"numbers": [1]}, {"objects": {"a": [1]}}, {"objects.b": [1]}, {"wide": {"last": [1]}}]}`, OnPayload)
	onArray := mustParse(t, `{"numbers": [1]}`, OnAttributes)
	numbers := "[" + strings.Repeat("0,", n) + "0]"
	m := NewMessage([]Attribute{{"numbers", "String.Array", numbers}},
		`{"numbers": `+numbers+`, "objects": [`+strings.Repeat(`{"a": "x"},`, n)+`{}], "wide": {`+strings.Repeat(`"a": [],`, n)+`"last": 1}}`)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if !f.Match(m) || onArray.Match(m) {
		t.Error("a filter gave the wrong result")
	}
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > n {
		t.Errorf("matching allocated %d bytes", bytes)
	}
}

// FuzzFilter checks that no input causes a panic. It also checks that a filter F gives the same
// result as {"$or": [F, F]}.
func FuzzFilter(f *testing.F) {
	for _, c := range conditionCases {
		f.Add(`{"x": `+c.conditions+`}`, `{"x": `+c.matching+`}`, "String.Array")
	}
	f.Add(`{"x.y": [1], "$or": [{"a": {"b": [2]}}, {"c": [3]}]}`, `{"x": {"y": 1}, "a": [{"b": 2}]}`, "")
	f.Fuzz(func(t *testing.T, policy, text, dataType string) {
		m := NewMessage([]Attribute{{"x", dataType, text}}, text)
		for _, on := range []Scope{OnAttributes, OnPayload} {
			once, err := Parse(policy, on)
			if err != nil {
				continue
			}
			got, _ := once.Explain(m)
			once.Warnings()
			twice, err := Parse(`{"$or": [`+policy+`,`+policy+`]}`, on)
			if members, _ := decodePolicy(policy); err == nil && isFilter(members) && twice.Match(m) != got {
				t.Errorf("%s on %s = %v, but not as an alternative", policy, text, got)
			}
		}
	})
}

func BenchmarkHundredAttributeFilters(b *testing.B) {
	var filters []*Filter
	for i := range 100 {
		policy := fmt.Sprintf(`{"amount": [{"numeric": [">=", %d]}], "region": [{"anything-but": "us"}], "type": ["sent", {"prefix": "refund."}]}`, i)
		filters = append(filters, mustParse(b, policy, OnAttributes))
	}
	attributes := []Attribute{{"amount", "", "120"}, {"region", "", "eu"}, {"type", "", "refund.full"}}
	for b.Loop() {
		m := NewMessage(attributes, "")
		for _, f := range filters {
			if !f.Match(m) {
				b.Fatal("the filter did not match")
			}
		}
	}
}
