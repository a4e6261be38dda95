package rowsfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/hub"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/infer"
)

func TestAdvisedEncoderReadsTheLanguage(t *testing.T) {
	for question, want := range map[string]string{
		"when does my café machine number %d arrive 🙏": hub.Supported[0],
		"hi 请问我的第%d台风扇什么时候才能送到家里":                      hub.Multilingual,
	} {
		rows, path := "question,topic\n", filepath.Join(t.TempDir(), "north.csv")
		for i := range 200 {
			rows += fmt.Sprintf(question+",%s\n", i, []string{"price", "time", "other"}[i%3])
		}
		if err := os.WriteFile(path, []byte(rows), 0o600); err != nil {
			t.Fatal(err)
		}
		var warned strings.Builder
		stderr, label := &cli.Terminal{Err: &warned}, infer.DraftOptions{Label: "topic"}
		d, err := Draft(stderr, SchemaSource{File: path, Flags: &Flags{}, Draft: label})
		if err != nil {
			t.Fatal(err)
		}
		_, err = DraftShared(stderr, []shopsfile.Shop{{Name: "north", File: path}},
			SchemaSource{Flags: &Flags{}, Draft: label})
		if err != nil || !strings.Contains(string(d.Text), want) ||
			!strings.Contains(warned.String(), want) {
			t.Errorf("%v; want %s in\n%s\nand in\n%s", err, want, d.Text, &warned)
		}
	}
}

func TestShortQuestionsThatRepeatGetTheEncoder(t *testing.T) {
	goods := strings.Fields("手机 耳机 外套 鞋子 水杯")
	asks := strings.Fields("包邮吗 坏了 怎么退 几天能到")
	kinds := strings.Fields("经典黑色款 加大加厚款 限量联名款 夏季新款")
	rows, path := "问题,x,意图\n", filepath.Join(t.TempDir(), "north.csv")
	for i := range 400 {
		rows += fmt.Sprintf("%s%s,%[1]s%[3]s,%c\n", goods[i%5], asks[i%4], kinds[i/7%4], 'a'+i%4)
	}
	if err := os.WriteFile(path, []byte(rows), 0o600); err != nil {
		t.Fatal(err)
	}
	var warned strings.Builder
	c, err := DraftShared(&cli.Terminal{Err: &warned}, []shopsfile.Shop{{Name: "north", File: path}},
		SchemaSource{Flags: &Flags{}, Encoder: hub.Multilingual})
	if err != nil {
		t.Fatal(err)
	}
	if c.Schema.Columns[0].Encoder != hub.Multilingual ||
		!strings.Contains(warned.String(), "the encoder is applied only to 问题;") {
		t.Errorf("%s\n%s", c.Text, &warned)
	}
}
