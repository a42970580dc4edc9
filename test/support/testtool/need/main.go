// The need command provides tools to shell and Python tests. Run it in the repository's root:
//
//	go run ./test/support/testtool/need TOOL... -- COMMAND...
//	go run ./test/support/testtool/need TOOL...
//	go run ./test/support/testtool/need -missing TOOL...
//
// The first form runs the command, with the tools in PATH. The second form prints each tool's path. If a
// tool is unavailable, both forms record a skipped test in out/test/skipped.txt and exit successfully. In
// that case they print the reason to standard error, and nothing to standard output.
//
// The third form prints the commands that would install the unavailable tools, for .ci/run.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

func main() {
	missing := flag.Bool("missing", false, "print the commands that install the unavailable tools")
	flag.Parse()
	names, command := flag.Args(), []string(nil)
	if i := slices.Index(names, "--"); i >= 0 {
		names, command = names[:i], names[i+1:]
	}
	tools, err := toolsNamed(names)
	if err == nil && *missing {
		printInstallCommands(tools)
	} else if err == nil {
		err = run(tools, command)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "need:", err)
		os.Exit(1)
	}
}

func toolsNamed(names []string) (tools []testtool.Tool, err error) {
	for _, name := range names {
		i := slices.IndexFunc(testtool.All, func(tool testtool.Tool) bool { return tool.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("%s is not a known tool: add it to test/support/testtool/tools.go", name)
		}
		tools = append(tools, testtool.All[i])
	}
	return tools, nil
}

func printInstallCommands(tools []testtool.Tool) {
	for _, tool := range tools {
		if _, err := testtool.Find(tool); err != nil {
			fmt.Println(tool.InstallCommand())
		}
	}
}

func run(tools []testtool.Tool, command []string) error {
	var paths []string
	for _, tool := range tools {
		path, err := testtool.Find(tool)
		if err != nil {
			return recordSkip(command, err)
		}
		paths = append(paths, path)
	}
	if len(command) == 0 {
		fmt.Println(strings.Join(paths, "\n"))
		return nil
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = testtool.Unhidden(), os.Stdout, os.Stderr
	return cmd.Run()
}

func recordSkip(command []string, reason error) error {
	what := "tests that need a tool"
	if len(command) > 0 {
		what = strings.Join(command, " ")
	}
	line := fmt.Sprintf("=== SKIP: %s\n    %v\n", what, reason)
	fmt.Fprint(os.Stderr, line)
	if err := os.MkdirAll("out/test", 0o755); err != nil {
		return err
	}
	list, err := os.OpenFile("out/test/skipped.txt", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = list.WriteString(line)
	return errors.Join(err, list.Close())
}
