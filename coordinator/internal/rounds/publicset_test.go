package rounds

import (
	"strings"
	"testing"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// A few kilobytes of tiny files must not become gigabytes of rows.
func TestPublicImagesAreCounted(t *testing.T) {
	tier.Long.Require(t)
	s := &schemas.Schema{Name: "pets", Unit: "image", Label: "cat", Image: []int{1024, 1024},
		Columns: []schemas.Column{{Name: "cat", Kind: schemas.Boolean}}}
	s.Complete()
	dot := imagefile.Text([]byte{7}, imagefile.SizeOf([]int{1, 1})) + ",yes\n"
	rows, err := PublicSet{"validation", []byte("image,cat\n" + strings.Repeat(dot, 200))}.rows(s, nil)
	if len(rows) != 95 || err == nil || !strings.Contains(err.Error(), "at most 95 images") {
		t.Errorf("%d rows: %v", len(rows), err)
	}
}
