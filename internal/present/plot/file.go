package plot

import (
	"fmt"
	"regexp"
	"strings"
)

// paperColours replaces the CSS colour variables with fixed colours for a white background.
var paperColours = strings.NewReplacer(
	"var(--ink)", "#1c2126", "var(--card)", "#fff", "var(--rule)", "#c9c6bd", "var(--bad)", "#b91c1c",
	"var(--c0)", "#0b6e99", "var(--c1)", "#b4530a", "var(--c2)", "#4d7c0f", "var(--c3)", "#7c3aed",
	"var(--c4)", "#be185d", "var(--c5)", "#0f766e", "var(--c6)", "#854d0e", "var(--c7)", "#475569")

var (
	viewBox        = regexp.MustCompile(`viewBox="0 0 (\S+) (\S+)"`)
	styleAttribute = regexp.MustCompile(`style="[^"]*"`)
)

// File converts a chart's inline SVG markup to a standalone SVG file in the light theme. Programs
// other than browsers have limited CSS support. The file therefore uses literal colours, and sets
// its size, font and background with SVG attributes.
func File(svg string) string {
	open, rest, _ := strings.Cut(svg, ">")
	attributes := `xmlns="http://www.w3.org/2000/svg" font-family="sans-serif" font-size="12" `
	if size := viewBox.FindStringSubmatch(open); size != nil {
		attributes += fmt.Sprintf(`width="%s" height="%s" `, size[1], size[2])
	}
	return `<?xml version="1.0" encoding="UTF-8"?>` + "\n" +
		strings.Replace(open, "<svg ", "<svg "+attributes, 1) +
		"><style>" + paperColours.Replace(shapeStyle) + "</style>" +
		`<rect width="100%" height="100%" fill="#fff"/>` +
		styleAttribute.ReplaceAllStringFunc(rest, paperColours.Replace) + "\n"
}
