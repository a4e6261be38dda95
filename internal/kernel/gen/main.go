// Command gen generates the AVX2, AVX-512 and NEON assembly of package kernel, together with the Go
// declarations and the tables of tile kernels.
//
//	go run . DIRECTORY
package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/pass"
	"github.com/mmcloughlin/avo/printer"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: gen DIRECTORY")
	}
	if err := writeNEON(os.Args[1]); err != nil {
		log.Fatal(err)
	}
	for _, g := range []*generator{newGenerator("AVX2", 8), newGenerator("AVX512", 16)} {
		g.tiles()
		g.elementwise()
		g.reductions()
		g.exponentials()
		g.rowwise()
		g.integers()
		g.productsInt8()
		g.transpose()
		g.network()
		g.exact()
		g.boosting()
		g.pools()
		g.move()
		g.depthwise()
		g.clamps()
		g.winograd()
		g.peak()
		g.strips()
		g.tilesNT()
		g.partialDots()
		g.panelTiles()
		g.lstmGrad()
		g.quantiseRow()
		if !g.wide() {
			g.rowInt8()
		}
		if err := g.write(os.Args[1]); err != nil {
			build.LogError(log.Default(), err, 0)
			log.Fatalf("cannot generate the %s assembly", g.name)
		}
	}
}

// write compiles the generated functions and writes the assembly, declarations and tables to dir.
func (g *generator) write(dir string) error {
	file, err := g.Result()
	if err != nil {
		return err
	}
	if err := pass.Compile.Execute(file); err != nil {
		return err
	}
	config := printer.Config{Name: "gen", Pkg: "kernel"}
	assembly, err := printer.NewGoAsm(config).Print(file)
	if err != nil {
		return err
	}
	if beyond := regexp.MustCompile(`AVX512\w*,|\b[XY](1[6-9]|[23]\d)\b`).Find(assembly); g.width == 8 && beyond != nil {
		return fmt.Errorf("%s is of AVX-512", beyond)
	}
	stubs, err := printer.NewStubs(config).Print(file)
	if err != nil {
		return err
	}
	base := filepath.Join(dir, strings.ToLower(g.name)+"_amd64")
	if err := os.WriteFile(base+".s", assembly, 0o644); err != nil {
		return err
	}
	return os.WriteFile(base+".go", append(stubs, g.tables.String()...), 0o644)
}
