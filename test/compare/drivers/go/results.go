//go:build !noresults

package main

import (
	"context"

	"github.com/spoolraft/spoolraft/client"
)

type result struct {
	OK    bool `json:"ok"`
	Bytes int  `json:"bytes"`
}

func withSmallResult(handle func(context.Context, *client.Delivery) error) func(context.Context, *client.Delivery) error {
	return client.WithResult(func(ctx context.Context, d *client.Delivery) (result, error) {
		return result{OK: true, Bytes: len(d.Payload)}, handle(ctx, d)
	})
}
