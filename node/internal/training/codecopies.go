package training

import (
	"encoding/json"
	"os"
	"path/filepath"

	outside "choir.example/internal/job/trainer"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
)

// codeCopies is the directory in which a node saves each version of its own trainer that a job or a
// release has named. A copy outlasts its release, because a rollback may need it again. Only the
// node's trainer supplies copies, so no job can add code or fill the directory.
type codeCopies string

func (dir codeCopies) path(files trainercode.Files) string {
	return filepath.Join(string(dir), files.Digest()+".json")
}

func (dir codeCopies) save(code *outside.Code) error {
	body, err := json.Marshal(code)
	if err != nil {
		return err
	}
	if err := osfile.MkdirAll(string(dir)); err != nil {
		return err
	}
	return seal.WriteParts(dir.path(code.Files), body)
}

// load returns the copy of some code, or nil if it is missing or damaged.
func (dir codeCopies) load(files trainercode.Files) *outside.Code {
	code := &outside.Code{}
	body, err := os.ReadFile(dir.path(files))
	if err != nil || json.Unmarshal(body, code) != nil || !code.IsComplete(files) {
		return nil
	}
	return code
}
