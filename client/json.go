package client

import (
	"encoding/json"
	"fmt"
)

// JSONMessage returns a message whose payload is the JSON encoding of v.
func JSONMessage(v any) (Message, error) {
	payload, err := json.Marshal(v)
	if err != nil {
		return Message{}, fmt.Errorf("the payload cannot be encoded as JSON: %w", err)
	}
	return Message{Payload: payload}, nil
}

// DecodeJSON stores the payload in the value that v points to. Its error is [Permanent], so a handler that
// returns it fails the message without retries.
func (d *Delivery) DecodeJSON(v any) error {
	if err := json.Unmarshal(d.Payload, v); err != nil {
		return Permanent(fmt.Errorf("the payload is not the expected JSON: %w", err))
	}
	return nil
}
