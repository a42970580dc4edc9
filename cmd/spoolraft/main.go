package main

import (
	"context"
	"os"

	// This package embeds root CA certificates, because the container image has none. Go uses them only if the
	// system has no certificates.
	_ "golang.org/x/crypto/x509roots/fallback"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/cli"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/server"
)

func main() {
	os.Exit(cli.Run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr, server.Commands()...))
}
