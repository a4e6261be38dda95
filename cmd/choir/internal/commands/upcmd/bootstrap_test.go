package upcmd

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"choir.example/internal/present/names"
	"choir.example/privacy/seal"
)

func TestEveryFolderGivesAFederationsName(t *testing.T) {
	for _, folder := range []string{"chain", "My Shops (2)", "连锁", "/", ".x_", "_连_锁", "店", "①", "…",
		strings.Repeat("连锁店", 40),
		strings.Repeat("abc ", 40)} {
		if _, err := seal.NewRoot(clusterName(folder), time.Now(), rand.Reader); err != nil {
			t.Errorf("%q: %v", folder, err)
		}
	}
	for folder, want := range map[string]string{"连锁": "连锁", "My_Shops": "my-shops", "…": "chain"} {
		if got := names.Display(clusterName(folder)); got != want {
			t.Errorf("the federation in %s is called %s; expected %s", folder, got, want)
		}
	}
}
