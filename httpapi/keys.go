package httpapi

import (
	"io"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
)

// Scope is a set of permissions of an API key. Its String method joins their names with commas.
type Scope = apikey.Scope

// These are the scopes that an API key can have.
const (
	ScopeSend     = apikey.Send     // send messages; an ack-and-send also needs ScopeReceive
	ScopeReceive  = apikey.Receive  // receive and settle messages, and use handles
	ScopeRead     = apikey.Read     // read queues, statistics and message listings
	ScopeAdmin    = apikey.Admin    // create, change and delete queues, and administer the cluster
	ScopeBackup   = apikey.Backup   // make and confirm backups, which ScopeAdmin also permits
	ScopeSchedule = apikey.Schedule // manage and read schedules, which ScopeAdmin also permits
	ScopePeek     = apikey.Peek     // read the contents of messages and schedules, and the quotas of spools

	AllScopes = apikey.AllScopes
)

// Keys holds the API keys of a key file. It is safe for concurrent use. This method replaces the keys:
//
//	Reload(text io.Reader) (warning string, err error)
//
// After an error, the keys are unchanged.
type Keys = apikey.File

// ParseKeys reads a key file, which has one key on each line:
//
//	KEY [blocked] [scopes=send,receive,read,peek,schedule,admin,backup] [spools=NAME,...]
//	    [queues=PATTERN,...] [topics=PATTERN,...] [expires=TIME] [name=LABEL]
func ParseKeys(text io.Reader) (*Keys, error) {
	k := new(Keys)
	if _, err := k.Reload(text); err != nil {
		return nil, err
	}
	return k, nil
}

// SQSKeys holds the master keys from which the AWS credentials of API keys are derived. The zero value has
// none. It is safe for concurrent use. This method sets the master keys:
//
//	Replace(masters [][]byte)
//
// New credentials are derived from the first master key. Credentials that were derived from any of the
// master keys are accepted.
type SQSKeys = apikey.Masters
