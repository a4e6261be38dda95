package internal_test

import (
	"testing"

	"choir.example/cmd/choir/internal/predictionfile"
	"choir.example/internal/data/dialects"
	"choir.example/model/task"
)

func TestCSVIsWrittenLikeTheFile(t *testing.T) {
	window := []task.Tensor{{Name: "window", Width: 2, Numbers: []float64{-1.5, 2}}}
	for _, c := range []struct {
		layout  dialects.Layout
		classes []string
		want    string
	}{
		{dialects.Layout{Separator: ',', DecimalComma: true, Mark: true}, nil,
			"\ufeffä,window_low,window_high,error\nö,\"-1,5\",2,\n"},
		{dialects.Layout{Separator: ';', Declared: true, CRLF: true, Encoding: "windows-1252"}, nil,
			"sep=;\r\n\xe4;window_low;window_high;error\r\n\xf6;-1.5;2;\r\n"},
		{dialects.Layout{Separator: ';', Encoding: "windows-1252"}, []string{"女"},
			"\ufeffä;window_low;window_high;error\nö;-1.5;2;\n"},
	} {
		c.layout.Header = []string{"ä"}
		format := predictionfile.New(c.layout, false, c.classes, nil)
		got := format.Append(nil, c.layout, []predictionfile.Row{{Cells: []string{"ö"}}}, window)
		if string(got) != c.want {
			t.Errorf("%+v: %q, want %q", c.layout, got, c.want)
		}
	}
}

func TestCSVKeepsTheFilesEncoding(t *testing.T) {
	for name, want := range map[string]string{
		"shift_jis": "\x95\\,error\n\x95\\,\n",
		"gbk":       "\xb1\xed,error\n\xb1\xed,\n",
		"utf-16":    "h\x88,\x00e\x00r\x00r\x00o\x00r\x00\n\x00h\x88,\x00\n\x00",
	} {
		layout := dialects.Layout{Separator: ',', Encoding: name, Header: []string{"表"}}
		got := predictionfile.New(layout, false, nil, nil).Append(nil, layout,
			[]predictionfile.Row{{Cells: []string{"表"}}}, nil)
		if string(got) != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestCSVChangesOnlyFormulas(t *testing.T) {
	layout := dialects.Layout{Separator: ',', CRLF: true, Header: []string{"@a", "b"}}
	got := predictionfile.New(layout, false, nil, nil).Append(nil, layout,
		[]predictionfile.Row{{Cells: []string{"=1", "x\ny"}}}, nil)
	if want := "'@a,b,error\r\n'=1,\"x\ny\",\r\n"; string(got) != want {
		t.Errorf("%q, want %q", got, want)
	}
}
