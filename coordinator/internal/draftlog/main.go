// Draftlog prints the Raft log of a stopped coordinator as a draft for the recorded logs of package
// state. The coordinator must keep its key in a file, which is the default.
//
//	go run ./coordinator/internal/draftlog DIRECTORY
package main

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"choir.example/coordinator/internal/cluster"
	"choir.example/privacy/seal"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: draftlog DIRECTORY")
	}
	if err := printDraft(os.Args[1]); err != nil {
		log.Fatal("draftlog: error: ", err)
	}
}

func printDraft(dir string) error {
	keys := filepath.Join(dir, "keys")
	// OpenKeys would create a missing key.
	if _, err := os.Stat(filepath.Join(keys, "data.key")); err != nil {
		return err
	}
	box, err := seal.OpenKeys(keys, rand.Reader)
	if err != nil {
		return err
	}
	commands, err := cluster.ReadCommands(dir, box)
	if err != nil {
		return err
	}
	for _, c := range commands {
		// Raft does not store whether a command was refused.
		_, err := fmt.Println(c.Index, c.Term, "?", base64.StdEncoding.EncodeToString(c.Data))
		if err != nil {
			return err
		}
	}
	return nil
}
