package apikey

import (
	"strings"
	"testing"
)

func parse(text string) (keySet, error) {
	var f File
	if _, err := f.Reload(strings.NewReader(text)); err != nil {
		return nil, err
	}
	return *f.current.Load(), nil
}

func TestInvalidFiles(t *testing.T) {
	tests := []struct{ name, file, want string }{
		{"nothing", "", "no API keys"},
		{"comments only", "# a\n\n  # b\n", "no API keys"},
		{"unknown word", "k1\nk2 admin", "line 2: word 2"},
		{"later word", "k1 blocked scopes=send nam=x", "line 1: word 4"},
		{"unknown scope", "k1 scopes=send,write", "line 1: scopes="},
		{"empty scopes", "k1 scopes=", "line 1: scopes="},
		{"empty name", "k1 name=", "line 1: name="},
		{"long name", "k1 name=" + strings.Repeat("n", 65), "line 1: name="},
		{"key twice", "k1\n\nk1 blocked", "line 3: this key"},
		{"scopes twice", "k1 scopes=send scopes=read", "line 1: word 3"},
		{"blocked twice", "k1 blocked blocked", "line 1: word 3"},
		{"blocked with a value", "k1 blocked=no", "line 1: word 2"},
		{"long key", strings.Repeat("k", 257), "line 1: a key"},
		{"key with other letters", "k\u00e9y", "line 1: a key"},
		{"control character", "k\x01", "line 1: a key"},
		{"short digest", "sha256:00", "line 1: sha256:"},
		{"odd digest", "sha256:" + strings.Repeat("x", 64), "line 1: sha256:"},
		{"odd spool", "k1 spools=a,,b", "line 1: spools="},
		{"key and its digest", "k1\nsha256:6AB9f1eb8f7d3388f4f9d586f66e99fd54080df2c446f0e58668b09c08a16dd0", "line 2: this key"},
		{"options that were wrapped", "sha256:" + someDigest + "\nscopes=send name=shop", "line 2: the line begins with an option"},
		{"blocked that was wrapped", "k1\nblocked", "line 2: the line begins with an option"},
		{"Blocked that was wrapped", "k1\n\tBlocked", "line 2: the line begins with an option"},
		{"digest that was wrapped", "sha256:" + someDigest[:40] + "\n" + someDigest[40:], "line 1: sha256:"},
		{"no line end between two files", "k1sha256:" + someDigest + " scopes=send", "line 1: the first word does not look like a key"},
		{"quotes", `"k1"`, "line 1: the first word does not look like a key"},
		{"quotes in a list", `"k1",`, "line 1: the first word does not look like a key"},
		{"a bracket", "[\n", "line 1: the first word does not look like a key"},
		{"a section", "[keys]\nk1", "line 1: the first word does not look like a key"},
		{"a rule", "k1\n---\n", "line 2: the first word does not look like a key"},
		{"a colon", "k1: scopes=send", "line 1: the first word does not look like a key"},
		{"options behind a comma", "k1,scopes=send", "line 1: the first word does not look like a key"},
		{"blocked behind a semicolon", "k1;blocked", "line 1: the first word does not look like a key"},
		{"options behind a name", "k1 name=ops,scopes=send", "line 1: name= is followed"},
		{"a row of a spreadsheet", "k1,send,shop", "line 1: the first word does not look like a key"},
		{"empty columns", "k1,,,", "line 1: the first word does not look like a key"},
		{"a row in quotes", `"k1 scopes=send,read name=shop"`, "line 1: the first word does not look like a key"},
		{"rich text", `{\rtf1\ansi\ansicpg1252`, "line 1: the first word does not look like a key"},
		{"a page", "<p>k1</p>", "line 1: the first word does not look like a key"},
		{"a variable", "SPOOLER_KEY=k1", "line 1: the first word does not look like a key"},
		{"a colon behind a digest's name", "sha256:\n" + someDigest, "line 1: the first word does not look like a key"},
		{"a bare digest", "ops\n" + someDigest + " scopes=send", "line 2: 64 hexadecimal digits"},
		{"endless line", "k1\n" + strings.Repeat("x", 1<<17), "line 2: the line is too long"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := parse(test.file)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Fatalf("error %v, want %q", err, test.want)
			}
			if strings.Contains(err.Error(), "k1") {
				t.Fatalf("the error quotes a key: %v", err)
			}
		})
	}
}

// someDigest is the digest of the key "ops".
const someDigest = "a92c36e66a25ee99ff862faa8e87987be6c7cd13c3ee661c400a45b0f1e3b132"

// TestValidFiles tries keys that users might choose, saved as various editors would.
func TestValidFiles(t *testing.T) {
	for file, key := range map[string]string{
		strings.Repeat("k", 256):                   "",
		"!~@#:/+= name=a.b/c\n#k\n":                "!~@#:/+=",
		"ops scopes=send\r\n":                      "ops",
		"shop:3f9c2a71":                            "",
		"\r\n\tops\tscopes=send\tname=ops\r\n":     "ops",
		"SHA256:" + strings.ToUpper(someDigest):    "ops",
		"blocked-shop":                             "",
		"scopes":                                   "",
		"keys/of=the\"shop":                        "",
		"Zm9vYmFya2V5Zm9vYmFya2V5Zm9vYmFya2V5PQ==": "",
		"p4$$'w0rd!;":                              "",
	} {
		keys, err := parse(file)
		if err != nil {
			t.Errorf("%q: %v", file, err)
			continue
		}
		if key == "" {
			key = file
		}
		if len(keys) != 1 || keys[DigestOf(key)] == nil {
			t.Errorf("%q gives another key than %q", file, key)
		}
	}
}

// TestReload checks that a failed reload leaves the keys unchanged, and that a short key gets a warning.
func TestReload(t *testing.T) {
	const long = "a-key-nobody-guesses\n"
	keys := new(File)
	for _, step := range []struct {
		text        string
		ok, warning bool
		keys        int
	}{
		{long, true, false, 1},
		{long + "what now", false, false, 1},
		{long + "scopes=send\n", false, false, 1},
		{long + "-----\n", false, false, 1},
		{long + "sha256:" + DigestOf(someDigest).id(), true, false, 2},
		{long + someDigest, false, false, 2}, // A restart would reject this line, although its key is loaded.
		{"# a comment that an editor\nwrapped\n", true, true, 1},
	} {
		warning, err := keys.Reload(strings.NewReader(step.text))
		if (err == nil) != step.ok || (warning != "") != step.warning || len(*keys.current.Load()) != step.keys || strings.Contains(warning, someDigest) {
			t.Errorf("%q: %v, %q, %d keys", step.text, err, warning, len(*keys.current.Load()))
		}
	}
}

func FuzzKeys(f *testing.F) {
	f.Add("# a comment\nall-key name=everything\nold-key blocked scopes=send,receive spools=a # retired\n")
	f.Add("k scopes=,\n")
	f.Add("k name==\r\n#\n\x00")
	f.Fuzz(func(t *testing.T, file string) {
		keys, err := parse(file)
		if (keys == nil) == (err == nil) {
			t.Fatalf("%v, %v", keys, err)
		}
		if keys == nil {
			return
		}
		for _, k := range keys {
			if k.Scopes == 0 || k.Scopes&^AllScopes != 0 || len(k.Label) > maxLabelBytes {
				t.Fatalf("%+v", k)
			}
		}
	})
}
