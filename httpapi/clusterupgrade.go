package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

type upgradeJSON struct {
	LogVersion fsm.Version `json:"logVersion"`
}

func finishUpgrade(c *request) *problem {
	version, err := c.s.cluster.FinishUpgrade(c.permitted(context.Background()))
	if unfit, ok := errors.AsType[*fsm.BehindError](err); ok {
		return upgradePending("An upgrade can finish only while every member is up and runs the new release, so this request changed nothing. Start or upgrade " +
			strings.Join(unfit.Nodes, ", ") + ", and then retry.")
	}
	if err != nil {
		return problemOfClusterError(err)
	}
	c.respondJSON(http.StatusOK, upgradeJSON{version})
	return nil
}
