package sim

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

func TestMain(m *testing.M) {
	Serve()
	m.Run()
}

func execute(t *testing.T, s Schedule) Report {
	t.Helper()
	testtier.Need(t, testtier.CI, "starts a process")
	r, err := Execute(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func mustPass(t *testing.T, s Schedule) {
	t.Helper()
	if r := execute(t, s); r.Rule != "" {
		t.Error(Describe(s, r))
	} else if r.Acknowledged == 0 && s.Producers > 0 {
		t.Errorf("no message was acknowledged in %v", r.Simulated)
	}
}

func mustParse(t *testing.T, text string) Schedule {
	t.Helper()
	s, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestSchedules runs the regression tests in testdata.
func TestSchedules(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found the schedules %v: %v", files, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s := mustParse(t, string(text))
			if s.needsMounts() {
				testtool.Need(t, testtool.Mount)
			}
			mustPass(t, s)
		})
	}
}

// TestSeeds runs one generated schedule for each size of cluster. It tries seeds in order until one yields
// the next size.
func TestSeeds(t *testing.T) {
	for seed, voters := uint64(1), 1; voters <= testtier.Cases(3, maxMachines); seed++ {
		if s := Generate(seed); s.Voters == voters {
			t.Run(fmt.Sprint(seed), func(t *testing.T) { mustPass(t, s) })
			voters++
		}
	}
}

func TestAFailureShowsSeedScheduleAndLogs(t *testing.T) {
	s := mustParse(t, "cluster -seed 77 -voters 1 -producers 0 -consumers 0\nawait snapshot n1")
	text := Describe(s, execute(t, s))
	for _, want := range []string{`Seed 77 breaks the rule "schedule"`, "\nawait snapshot n1\n", `msg="this node leads" node=n1`} {
		if !strings.Contains(text, want) {
			t.Errorf("the description lacks %q:\n%s", want, text)
		}
	}
}

func TestGeneratedSchedulesCanBeKeptAndUseEverything(t *testing.T) {
	unused := map[string]bool{}
	for _, e := range events {
		unused[string(e)] = true
	}
	for verb := range verbs {
		unused[verb] = true
	}
	for seed := range uint64(100) {
		s := Generate(seed)
		if kept := mustParse(t, s.String()); !reflect.DeepEqual(kept, s) || !reflect.DeepEqual(Generate(seed), s) {
			t.Fatalf("seed %d gives\n%v\nwhich is read as\n%v", seed, s, kept)
		}
		for _, step := range s.Steps {
			delete(unused, step.Verb)
			delete(unused, string(step.Event))
		}
	}
	if len(unused) > 0 {
		t.Errorf("no seed uses %v", slices.Sorted(maps.Keys(unused)))
	}
}

func TestBadSchedulesAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"# nothing":                  "empty",
		"kill n1":                    `line 1: a schedule must begin with "cluster"`,
		"cluster -voters 6":          "1 to 5",
		"cluster -link 0s":           "positive",
		"cluster 3":                  `"3" is not a flag`,
		"cluster\n\nexplode n1":      `line 3: there is no step "explode"`,
		"cluster\nkill n6":           `"n6" is not valid`,
		"cluster\nkill n1 n2":        "write: kill NODES",
		"cluster\nslow-disk n1":      "write: slow-disk NODES DURATION",
		"cluster\nawait sunrise any": `"sunrise" is not valid`,
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestAPowerLossDropsOrTearsOnlyUnsyncedWrites(t *testing.T) {
	synced, old, written := strings.Repeat("s", 100), strings.Repeat("o", 4*sectorBytes), strings.Repeat("w", 4*sectorBytes)
	var dropped, torn, whole int
	for seed := range uint64(300) {
		dir := t.TempDir()
		path := filepath.Join(dir, "segment")
		if err := os.WriteFile(path, []byte(synced+written), 0o600); err != nil {
			t.Fatal(err)
		}
		unsynced := []*write{{"segment", int64(len(synced)), []byte(old), []string{"m1"}, false}, {"removed", 0, []byte(old), nil, false}}
		survivors, err := losePower(dir, unsynced, newDice(seed, 0))
		if err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(path)
		switch rest, ok := strings.CutPrefix(string(data), synced); {
		case err != nil || !ok:
			t.Fatalf("the file has %q: %v", data, err)
		case (rest == written) != slices.Equal(survivors, []string{"m1"}):
			t.Fatalf("the file has %q, and the survivors are %v", data, survivors)
		case rest == old:
			dropped++
		case rest != written:
			torn++
		default:
			whole++
		}
	}
	if dropped == 0 || torn == 0 || whole == 0 {
		t.Errorf("%d writes were dropped, %d were torn and %d survived", dropped, torn, whole)
	}
}
