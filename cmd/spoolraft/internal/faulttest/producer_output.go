package faulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file and producer_files.go guess whether a producer has reported a loss. Only a test without --strict uses
// the guess, for the sake of its released verdicts. Do not refine it: no rule can tell a report from an echo.

// maxWordRunes separates words from random keys that happen to have no digit.
const maxWordRunes = 15

// errCrowded means that a case must run again by itself, because the guess cannot tell which run wrote a file.
var errCrowded = errors.New("other cases were running")

// excuseIfLogged judges a loss again if the producer's output reports it.
func (t *Producer) excuseIfLogged(ctx context.Context, c producerCase, lost Result) (Result, error) {
	if lost.printed == (printed{}) {
		return lost, nil
	}
	if t.crowded {
		return lost, errCrowded
	}
	routine, err := t.routineOutput(ctx)
	if routine == nil {
		return lost, err
	}
	result := c.judge(lost.Verdict, ending{report: lost.printed.reportOf(lost.Lost, *routine, t.Lines)}, t.AttemptTimeout)
	result.Unproven = result.Passed
	if result.failed() {
		result.Output = lost.Output
	}
	return result, nil
}

// routineOutput returns what the producer prints while it sends and retries with success, or nil if it fails
// even without faults. It makes its own runs, so that a case has the same verdict alone as in the whole test.
func (t *Producer) routineOutput(ctx context.Context) (*printed, error) {
	if t.routine != nil {
		return t.routine, nil
	}
	quiet, routine := *t, new(printed)
	quiet.Output = nil
	for _, c := range producerCases(t.AttemptTimeout, t.Seed) {
		if c.name != caseNone && c.name != caseNoLeader {
			continue
		}
		result, err := quiet.runCase(ctx, c)
		if err != nil || c.name == caseNone && result.failed() {
			return nil, err
		}
		if result.Passed {
			*routine = routine.plus(result.printed)
		}
	}
	t.routine = routine
	return routine, nil
}

// printed is the output of a producer, or of several runs of it.
type printed struct{ stdout, stderr, files string }

func (p printed) plus(q printed) printed {
	return printed{p.stdout + "\n" + q.stdout, p.stderr + "\n" + q.stderr, p.files + "\n" + q.files}
}

func (p printed) all() string { return p.stdout + "\n" + p.stderr + "\n" + p.files }

// dropRedirected removes the lines from the files that the user may have redirected there.
func (p *printed) dropRedirected() {
	forwarded := map[string]bool{}
	for line := range strings.SplitSeq(p.stdout+"\n"+p.stderr, "\n") {
		forwarded[line] = true
	}
	p.files = strings.Join(slices.DeleteFunc(strings.Split(p.files, "\n"), func(line string) bool { return forwarded[line] }), "\n")
}

// reportOf returns a line that tells this run, which lost a part of the input, from the routine ones, or "".
func (p printed) reportOf(lost []string, routine printed, input []string) string {
	namesALoss, namesALine := namesOneOf(lost), namesOneOf(input)
	unusualMention := func(text, routine string) string {
		return lastUnusualLine(linesWhere(text, namesALoss), linesWhere(routine, namesALine), input)
	}
	line := cmp.Or(
		lastUnusualLine(p.stderr, routine.stderr, input),
		lastUnusualLine(p.stdout, routine.stdout, input),
		changedTotal(p.all(), routine.all(), len(input)),
		unusualMention(p.stderr, routine.stderr),
		unusualMention(p.stdout, routine.stdout),
		// In files, a new word is not enough, because other programs write files too.
		unusualMention(p.files, routine.files),
		lastUnusualLine(linesWhere(p.files, failureWord.MatchString), linesWhere(routine.files, failureWord.MatchString), input),
	)
	return fmt.Sprintf("%.*s", maxErrorRunes, line)
}

var failureWord = regexp.MustCompile(`(?i)\b(error|fail|refus|reject)`)

func namesOneOf(lines []string) func(text string) bool {
	set := newLineSet(lines)
	return func(text string) bool { return len(set.inPayload(text)) > 0 || len(set.inText(text)) > 0 }
}

func linesWhere(text string, keep func(line string) bool) string {
	var kept strings.Builder
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); keep(line) {
			fmt.Fprintln(&kept, line)
		}
	}
	return kept.String()
}

// number matches a count, but also the whole of an id, a time or a duration, which is then no count.
var number = regexp.MustCompile(`[\pL_-]*\d(?:[\pL\d_-]|[.:]\d)*`)

// changedTotal returns a line with a changed count, which each routine line with the same wording has as the number
// of all sent lines, or else as zero. The change need not equal the loss, because a failed send may have been
// stored, and a producer may count batches.
func changedTotal(text, routine string, sent int) string {
	wording := func(line string) string { return strings.Join(strings.Fields(number.ReplaceAllString(line, "0")), " ") }
	constants := map[string][]string{} // the numbers of each wording, with "" for one that varies
	for line := range strings.Lines(routine) {
		numbers := number.FindAllString(line, -1)
		for i, earlier := range constants[wording(line)] {
			if i < len(numbers) && numbers[i] != earlier {
				numbers[i] = ""
			}
		}
		constants[wording(line)] = numbers
	}
	for line := range strings.Lines(text) {
		numbers := number.FindAllString(line, -1)
		for i, usual := range constants[wording(line)] {
			isTotal := usual == "0" || usual == strconv.Itoa(sent)
			hasChanged := i < len(numbers) && numbers[i] != usual
			if !isTotal || !hasChanged {
				continue
			}
			if count, err := strconv.Atoi(numbers[i]); err == nil && count <= sent {
				return strings.TrimSpace(line)
			}
		}
	}
	return ""
}

// lastUnusualLine returns the last line of text with a word that is neither in routine nor in the input. On a
// stream that is otherwise silent, every line is unusual.
func lastUnusualLine(text, routine string, input []string) (found string) {
	if blank(routine) {
		return lastLine(text)
	}
	const missingValues = "none null nil undefined" // An echo has these in place of a refused message's id.
	known := make(map[string]bool)
	for _, word := range words(routine + "\n" + missingValues + "\n" + strings.Join(input, "\n")) {
		known[word] = true
	}
	for line := range strings.Lines(text) {
		if slices.ContainsFunc(words(line), func(word string) bool { return !known[word] }) {
			found = strings.TrimSpace(line)
		}
	}
	return found
}

// token matches a word or a sign such as ✗, but not the blocks and dots of a progress bar.
var token = regexp.MustCompile(`[\pL\pN_-]*\pL[\pL\pN_-]*|[\x{2600}-\x{27BF}]`)

// words returns the words of a text in lower case, without the times, counts and ids that differ in each run.
func words(text string) []string {
	return slices.DeleteFunc(token.FindAllString(strings.ToLower(text), -1), func(word string) bool {
		return strings.ContainsFunc(word, unicode.IsDigit) || utf8.RuneCountInString(word) > maxWordRunes
	})
}
