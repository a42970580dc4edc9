// Package reference generates the parts of the manual that have their source elsewhere. Its tests fail if one is out of
// date. To regenerate them:
//
//	go test ./cmd/spoolraft/internal/reference -update
//
// The pages of the commands and the settings come whole from templates. Any other page can have sections between the
// lines <!-- generated: KIND ARGUMENT --> and <!-- end -->, and one test fills those of each kind.
package reference
