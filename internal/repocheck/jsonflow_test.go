package repocheck

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// jsonFlow finds the structs that are read or written as JSON: those with a json tag, those that
// reach encoding/json, and the structs inside them. It traces interface values and type parameters
// back to their concrete types, but not through callbacks, channels or reflection.
type jsonFlow struct {
	info     *types.Info
	declared []namedStruct
	// sources has the edges of a graph. Its nodes are variables, expressions, types and methodSlots.
	sources map[any][]any
	roots   []any
	reached map[any]bool
}

type namedStruct struct {
	name string
	*types.Struct
}

// methodSlot links a parameter of an interface's method to all methods of that name.
type methodSlot struct {
	name  string
	index int
}

func newJSONFlow() *jsonFlow {
	return &jsonFlow{sources: map[any][]any{}, reached: map[any]bool{}, info: &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Instances: map[*ast.Ident]types.Instance{},
		Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}}
}

// keys returns the keys of the JSON structs in all added files.
func (f *jsonFlow) keys() structKeys {
	f.reach(f.roots...)
	all, count := structKeys{}, map[string]int{}
	for _, s := range f.declared {
		if !f.reached[s.Struct] {
			continue
		}
		if count[s.name]++; count[s.name] > 1 {
			s.name += fmt.Sprint("#", count[s.name])
		}
		if keys := keysOf(s.Struct); len(keys) > 0 {
			slices.Sort(keys)
			all[s.name] = slices.Compact(keys)
		}
	}
	return all
}

// add records the structs of a type-checked file, and where its values flow.
func (f *jsonFlow) add(pkg string, file *ast.File) {
	ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
		switch n := node.(type) {
		case *ast.StructType:
			f.addStruct(pkg+declarationPath(stack), f.info.TypeOf(n).(*types.Struct))
		case *ast.FuncDecl:
			f.addMethod(f.info.Defs[n.Name].(*types.Func))
		case *ast.CallExpr:
			f.addCall(n)
		case *ast.CompositeLit:
			f.addLiteral(n)
		case *ast.ReturnStmt:
			for i, v := range slices.Collect(f.enclosing(stack).Results().Variables()) {
				f.assign(v, n.Results, i)
			}
		case *ast.AssignStmt:
			for i, target := range n.Lhs {
				f.assign(f.variable(target), n.Rhs, i)
			}
		case *ast.ValueSpec:
			for i, target := range n.Names {
				f.assign(f.variable(target), n.Values, i)
			}
		case *ast.RangeStmt:
			f.assign(f.variable(n.Value), []ast.Expr{n.X}, 0)
		case *ast.Ident:
			for i, argument := range slices.Collect(f.info.Instances[n].TypeArgs.Types()) {
				f.link(typeParams(f.info.Uses[n].Type()).At(i), argument)
			}
		}
		return true
	})
}

func (f *jsonFlow) link(to, from any) { f.sources[to] = append(f.sources[to], from) }

// assign records that a variable gets the i-th value, unless its type already says what it holds.
func (f *jsonFlow) assign(v *types.Var, values []ast.Expr, i int) {
	if v == nil || len(values) == 0 || !holdsInterface(v.Type()) {
		return
	}
	if results, ok := f.info.TypeOf(values[0]).(*types.Tuple); ok {
		f.link(v.Origin(), results.At(i))
	} else {
		f.link(v.Origin(), values[i])
	}
}

func (f *jsonFlow) addStruct(name string, s *types.Struct) {
	f.declared = append(f.declared, namedStruct{name, s})
	for i := range s.NumFields() {
		// The generator of protocol buffers tags every field.
		if tag := reflect.StructTag(s.Tag(i)); tag.Get("json") != "" && tag.Get("protobuf") == "" {
			f.roots = append(f.roots, s)
		}
	}
}

func (f *jsonFlow) addMethod(method *types.Func) {
	s := method.Signature()
	if s.Recv() == nil {
		return
	}
	for i := range s.Params().Len() {
		f.link(s.Params().At(i), methodSlot{method.Name(), i})
	}
	for i := range s.RecvTypeParams().Len() {
		f.link(s.RecvTypeParams().At(i), typeParams(pointee(s.Recv().Type())).At(i))
	}
}

func (f *jsonFlow) addCall(call *ast.CallExpr) {
	s, ok := f.info.TypeOf(call.Fun).Underlying().(*types.Signature)
	if !ok || !f.info.Types[call.Fun].IsValue() {
		return
	}
	for i := range call.Args {
		at := min(i, s.Params().Len()-1)
		param := s.Params().At(at)
		f.assign(param, call.Args, i)
		if param.Pkg() != nil && param.Pkg().Path() == "encoding/json" && param.Name() == "v" {
			f.roots = append(f.roots, param)
		}
		if m, ok := call.Fun.(*ast.SelectorExpr); ok && types.IsInterface(f.info.TypeOf(m.X)) &&
			holdsInterface(param.Type()) {
			f.link(methodSlot{m.Sel.Name, at}, param)
		}
	}
}

func (f *jsonFlow) addLiteral(literal *ast.CompositeLit) {
	s, isStruct := pointee(f.info.TypeOf(literal)).Underlying().(*types.Struct)
	for i, element := range literal.Elts {
		switch pair, keyed := element.(*ast.KeyValueExpr); {
		case isStruct && keyed:
			f.assign(f.variable(pair.Key), []ast.Expr{pair.Value}, 0)
		case isStruct:
			f.assign(s.Field(i), literal.Elts, i)
		case keyed:
			f.link(literal, pair.Value)
		default:
			f.link(literal, element)
		}
	}
}

// variable returns the variable or field that holds the value of an expression, or nil.
func (f *jsonFlow) variable(e ast.Expr) *types.Var {
	switch e := e.(type) {
	case *ast.Ident:
		v, _ := f.info.ObjectOf(e).(*types.Var)
		return v
	case *ast.SelectorExpr:
		return f.variable(e.Sel)
	case *ast.IndexExpr:
		return f.variable(e.X)
	case *ast.SliceExpr:
		return f.variable(e.X)
	case *ast.StarExpr:
		return f.variable(e.X)
	case *ast.UnaryExpr:
		return f.variable(e.X)
	}
	return nil
}

// enclosing returns the signature of the innermost function.
func (f *jsonFlow) enclosing(stack []ast.Node) (s *types.Signature) {
	for _, node := range stack {
		switch n := node.(type) {
		case *ast.FuncDecl:
			s = f.info.TypeOf(n.Name).(*types.Signature)
		case *ast.FuncLit:
			s = f.info.TypeOf(n).(*types.Signature)
		}
	}
	return s
}

// reach marks nodes as JSON, together with their sources and their parts.
func (f *jsonFlow) reach(nodes ...any) {
	for _, node := range nodes {
		if f.reached[node] {
			continue
		}
		f.reached[node] = true
		f.reach(f.sources[node]...)
		switch n := node.(type) {
		case ast.Expr:
			f.reachExpression(n)
		case *types.Var:
			f.reach(n.Type())
			f.reach(f.sources[n.Origin()]...)
		case *types.Alias:
			f.reach(n.Rhs())
		case *types.Named:
			f.reach(n.Origin().Underlying())
		case interface{ Elem() types.Type }:
			f.reach(n.Elem())
		case *types.Struct:
			for i := range n.NumFields() {
				if key, inlined := fieldKey(n, i); key != "" || inlined != nil {
					f.reach(n.Field(i))
				}
			}
		}
	}
}

func (f *jsonFlow) reachExpression(e ast.Expr) {
	f.reach(f.info.TypeOf(e))
	if !holdsInterface(f.info.TypeOf(e)) {
		return
	}
	if v := f.variable(e); v != nil {
		f.reach(v)
	}
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return
	}
	if called := f.info.Types[call.Fun]; called.IsValue() {
		f.reach(called.Type.Underlying().(*types.Signature).Results().At(0))
		return
	}
	for _, argument := range call.Args { // of a conversion or of append
		f.reach(argument)
	}
}

// holdsInterface reports whether t is an interface, or a container of interface values.
func holdsInterface(t types.Type) bool {
	if c, ok := t.Underlying().(interface{ Elem() types.Type }); ok && c.Elem() != t {
		return holdsInterface(c.Elem())
	}
	return types.IsInterface(t)
}

func pointee(t types.Type) types.Type {
	if p, ok := t.(*types.Pointer); ok {
		return p.Elem()
	}
	return t
}

func typeParams(generic types.Type) *types.TypeParamList {
	return generic.(interface{ TypeParams() *types.TypeParamList }).TypeParams()
}

// fieldKey returns the JSON key of a field, or the embedded struct whose keys replace it. It
// returns neither for a field that encoding/json skips.
func fieldKey(s *types.Struct, i int) (key string, inlined *types.Struct) {
	field, tag := s.Field(i), reflect.StructTag(s.Tag(i)).Get("json")
	key, _, _ = strings.Cut(tag, ",")
	inner, isStruct := pointee(field.Type()).Underlying().(*types.Struct)
	switch embedded := field.Embedded() && isStruct; {
	case tag == "-" || !field.Exported() && !embedded:
		return "", nil
	case embedded && key == "":
		return "", inner
	}
	return cmp.Or(key, field.Name()), nil
}

func keysOf(s *types.Struct) (keys []string) {
	for i := range s.NumFields() {
		if key, inlined := fieldKey(s, i); key != "" {
			keys = append(keys, key)
		} else if inlined != nil {
			keys = append(keys, keysOf(inlined)...)
		}
	}
	return keys
}

// declarationPath names a struct after the declarations around it, as in ".Type.Field".
func declarationPath(stack []ast.Node) (path string) {
	for _, node := range stack {
		switch n := node.(type) {
		case *ast.FuncDecl:
			if n.Recv != nil {
				receiver, _, _ := strings.Cut(types.ExprString(n.Recv.List[0].Type), "[")
				path += "." + strings.TrimPrefix(receiver, "*")
			}
			path += "." + n.Name.Name
		case *ast.TypeSpec:
			path += "." + n.Name.Name
		case *ast.ValueSpec:
			path += "." + n.Names[0].Name
		case *ast.Field:
			if n.Names != nil {
				path += "." + n.Names[0].Name
			}
		}
	}
	return path
}
