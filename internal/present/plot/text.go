package plot

import (
	"fmt"
	"html"
	"math"
	"strings"
	"unicode"

	"choir.example/internal/present/names"
)

// SVG does not wrap text, and a chart cannot measure the reader's font. This file estimates widths
// for a wide font, and wraps a text that would not fit, because names may differ anywhere.

const (
	lineHeight = 15.0 // distance between the lines of a wrapped text
	boldFactor = 1.12 // how much wider bold text is
)

// textWidth estimates the width of a text in a font of size 12.
func textWidth(text string) (total float64) {
	for _, r := range text {
		total += runeWidth(r)
	}
	return total
}

func runeWidth(r rune) float64 {
	switch {
	case strings.ContainsRune(" .,:;'|!()-fijlrtI", r):
		return 4.2
	case r >= 0x1100 && !unicode.Is(unicode.Latin, r), strings.ContainsRune("mwMW%@", r):
		return 12 // mostly Chinese, Japanese and Korean
	case unicode.IsUpper(r):
		return 8.8
	}
	return 7.5
}

// wrap divides a text into lines that fit `room`, at spaces if possible. It returns at least one
// line. It decodes identifiers first, because a page could not decode their pieces.
func wrap(text string, room float64) (lines []string) {
	text = names.Show(text)
	for {
		end := fittingPrefix(text, room)
		if end == len(text) {
			return append(lines, text)
		}
		if space := strings.LastIndexByte(text[:end+1], ' '); space > end/2 {
			end = space
		}
		lines = append(lines, text[:end])
		text = strings.TrimPrefix(text[end:], " ")
	}
}

// fittingPrefix returns the length in bytes of the longest prefix that fits `room`. The first
// character always fits.
func fittingPrefix(text string, room float64) int {
	for i, r := range text {
		room -= runeWidth(r)
		if room < 0 && i > 0 {
			return i
		}
	}
	return len(text)
}

// elideMiddle shortens a name that has no space for a second line. It keeps the start and the end.
func elideMiddle(name string, room float64) string {
	if textWidth(name) <= room {
		return name
	}
	half := (room - textWidth("…")) / 2
	letters := []rune(name)
	from := len(letters)
	for textWidth(string(letters[from-1:])) <= half {
		from--
	}
	return name[:fittingPrefix(name, half)] + "…" + string(letters[from:])
}

func widest(texts []string) (most float64) {
	for _, text := range texts {
		most = max(most, textWidth(text))
	}
	return math.Ceil(most)
}

// extraHeight returns the height of the lines after the first.
func extraHeight(lines []string) float64 { return lineHeight * float64(len(lines)-1) }

// writeLines draws lines of text. The first has its baseline at y. x is a number or a percentage,
// and `attributes` is empty or starts with a space.
func writeLines(b *strings.Builder, lines []string, x any, y float64, attributes string) {
	for i, line := range lines {
		fmt.Fprintf(b, `<text x="%v" y="%g"%s>%s</text>`, x, y+lineHeight*float64(i), attributes,
			html.EscapeString(line))
	}
}

// frame returns an svg element with a title that starts at titleX, and a body of the given size.
// The body leaves room for one line of title, and moves down if there are more.
func frame(title string, titleX, wide, high float64, body string) string {
	var b strings.Builder
	if boldFactor*textWidth(title) > wide-titleX {
		titleX = right
	}
	lines := wrap(title, (wide-titleX)/boldFactor)
	extra := extraHeight(lines)
	fmt.Fprintf(&b, `<svg class="chart" viewBox="0 0 %g %g" role="img" aria-label="%s">`, wide,
		math.Ceil(high+extra), html.EscapeString(title))
	writeLines(&b, lines, titleX, 18, ` font-weight="600"`)
	if extra > 0 {
		body = fmt.Sprintf(`<g transform="translate(0 %g)">%s</g>`, extra, body)
	}
	return b.String() + body + `</svg>`
}

// noData returns a chart that has only a title.
func noData(title string, high float64) string {
	return frame(title, left, width, high,
		fmt.Sprintf(`<text x="%g" y="%g" text-anchor="middle">no data</text>`, width/2,
			top+(high-top)/2))
}
