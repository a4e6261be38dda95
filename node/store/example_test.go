package store_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"choir.example/model/data"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// This example imports a CSV file into an encrypted store and deletes it again.
func Example() {
	dir, err := os.MkdirTemp("", "choir")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		log.Fatal(err)
	}
	s, err := store.Open(dir, key)
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close()
	schema, err := data.ParseSchema([]byte(`{"name": "visits", "unit": "visit", "label": "bought",
		"columns": [
			{"name": "pages", "kind": "numeric", "max": 100, "required": true},
			{"name": "bought", "kind": "boolean", "required": true}]}`))
	if err != nil {
		log.Fatal(err)
	}
	if err := s.SetSchema(schema); err != nil {
		log.Fatal(err)
	}

	file := strings.NewReader("pages,bought\n3,no\n14,yes\n")
	done, err := s.Import(context.Background(), file,
		store.Source{Name: "visits.csv", Part: store.Train})
	if err != nil {
		log.Fatal(err)
	}
	rows, err := s.Rows(store.Train)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(rows)

	if _, err := s.Delete(done.Import.ID); err != nil {
		log.Fatal(err)
	}
	fmt.Println("imports left:", len(s.List()))
	// Output:
	// [[3 0] [14 1]]
	// imports left: 0
}
