// The source command gives shell and Python checks the directory in which all checks compile a release:
//
//	go run ./test/support/releases/source COMMIT
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/spoolraft/spoolraft/test/support/releases"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: source COMMIT")
	}
	dir, err := releases.Source(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(dir)
}
