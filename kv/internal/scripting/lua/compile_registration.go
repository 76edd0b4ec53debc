package lua

import (
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"
)

// Most of a library's top level registers functions, but a call needs only one of them. A registration whose arguments cannot
// have an effect is therefore skipped if it names another function.

// callStatement compiles a call whose results are discarded.
func (f *function) callStatement(call *ast.FuncCallExpr) {
	name, isSkippable := f.registeredName(call)
	if !isSkippable {
		f.call(call, opCall, 0)
		return
	}
	skip := f.emit(opOtherFunction, 0, f.constant(name), 0)
	f.call(call, opCall, 0)
	f.land(skip)
}

// registeredName returns the name of the function that a call registers, if the call may be skipped.
func (f *function) registeredName(call *ast.FuncCallExpr) (name value, ok bool) {
	isTopLevel := f.fixed == nil && f.outer == nil
	if !isTopLevel || !f.isRegisterFunction(call.Func) || len(call.Args) == 0 || slices.ContainsFunc(call.Args, f.mayHaveEffect) {
		return value{}, false
	}
	named := call.Args[0]
	if arguments, isTable := named.(*ast.TableExpr); isTable {
		isName := func(field *ast.Field) bool {
			key, isText := field.Key.(*ast.StringExpr)
			return isText && strings.EqualFold(f.name(key.Value), "function_name")
		}
		at := slices.IndexFunc(arguments.Fields, isName)
		if at < 0 || slices.ContainsFunc(arguments.Fields[at+1:], isName) {
			return value{}, false
		}
		named = arguments.Fields[at].Value
	}
	text, isText := named.(*ast.StringExpr)
	if !isText {
		return value{}, false
	}
	return f.literal(text.Value), true
}

func (f *function) isRegisterFunction(e ast.Expr) bool {
	member, isMember := e.(*ast.AttrGetExpr)
	if !isMember {
		return false
	}
	object, isNamed := member.Object.(*ast.IdentExpr)
	key, isFixed := member.Key.(*ast.StringExpr)
	if !isNamed || !isFixed || f.localOf(object) >= 0 {
		return false
	}
	return !loadingGlobals.field(f.name(object.Value)).isNil() && f.name(key.Value) == "register_function"
}

// mayHaveEffect reports false for texts, functions, local variables, and tables of them with fixed keys.
func (f *function) mayHaveEffect(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.StringExpr, *ast.FunctionExpr:
		return false
	case *ast.IdentExpr:
		return f.localOf(e) < 0
	case *ast.TableExpr:
		return slices.ContainsFunc(e.Fields, func(field *ast.Field) bool {
			_, hasFixedKey := field.Key.(*ast.StringExpr)
			return (field.Key != nil && !hasFixedKey) || f.mayHaveEffect(field.Value)
		})
	}
	return true
}
