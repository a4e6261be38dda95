package shopsfile

import (
	"os"
	"strings"
	"testing"
)

func TestACopyIsNoFurtherShop(t *testing.T) {
	t.Chdir(t.TempDir())
	files := map[string]string{"a.csv": "x\n1\n", "b.csv": "x\n2\n", "c.csv": "x\n1\n"}
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := Find([]string{"a.csv", "b.csv"}, false); err != nil {
		t.Errorf("files of one size: %v", err)
	}
	_, _, err := Find([]string{"."}, false)
	if err == nil || !strings.Contains(err.Error(), "c.csv is a copy of a.csv") {
		t.Errorf("a copy: %v", err)
	}
}
