// Command sender sends each line of its input with the Go client's defaults, and without a key.
package main

import (
	"bufio"
	"context"
	"log"
	"os"
	"strings"

	"github.com/spoolraft/spoolraft/client"
)

func main() {
	c, err := client.New(client.Config{Nodes: strings.Split(os.Getenv("SPOOLER_API"), ","), Key: os.Getenv("SPOOLER_KEY"), Spool: os.Getenv("SPOOLER_SPOOL")})
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if _, err := c.Send(context.Background(), os.Getenv("SPOOLER_QUEUE"), client.Message{Payload: []byte(lines.Text())}); err != nil {
			log.Fatal(err)
		}
	}
}
