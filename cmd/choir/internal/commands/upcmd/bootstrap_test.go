package upcmd

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"choir.example/privacy/seal"
)

func TestEveryFolderGivesAFederationsName(t *testing.T) {
	for _, folder := range []string{"chain", "My Shops (2)", "连锁", "/", ".x_",
		strings.Repeat("abc ", 40)} {
		if _, err := seal.NewRoot(clusterName(folder), time.Now(), rand.Reader); err != nil {
			t.Errorf("%q: %v", folder, err)
		}
	}
}
