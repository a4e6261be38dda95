package rowsfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoders"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/model/data"
)

func TestAdvisedEncoderReadsTheLanguage(t *testing.T) {
	for question, want := range map[string]string{
		"when does my café machine number %d arrive 🙏": encoders.Supported[0],
		"hi 请问我的第%d台风扇什么时候才能送到家里":                      encoders.Multilingual,
	} {
		rows, path := "question,topic\n", filepath.Join(t.TempDir(), "north.csv")
		for i := range 200 {
			rows += fmt.Sprintf(question+",%s\n", i, []string{"price", "time", "other"}[i%3])
		}
		if err := os.WriteFile(path, []byte(rows), 0o600); err != nil {
			t.Fatal(err)
		}
		var said strings.Builder
		talk, label := &cli.Terminal{Err: &said}, data.DraftOptions{Label: "topic"}
		d, err := Draft(talk, path, "", &Flags{}, label)
		if err != nil {
			t.Fatal(err)
		}
		_, err = DraftChain(talk, []shopsfile.Shop{{Name: "north", File: path}},
			SchemaSource{Flags: &Flags{}, Draft: label})
		if err != nil || !strings.Contains(string(d.Text), want) ||
			!strings.Contains(said.String(), want) {
			t.Errorf("%v; want %s in\n%s\nand in\n%s", err, want, d.Text, &said)
		}
	}
}
