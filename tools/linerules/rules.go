package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"
	"unicode/utf8"
)

const maxColumns, tabColumns = 140, 4

type finding struct {
	line    int
	message string
}

func checkFile(path string) ([]finding, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil || ast.IsGenerated(file) {
		return nil, err
	}
	var findings []finding
	unwrappable := map[int]bool{}       // the lines within a raw string, and those with a struct tag
	inLoopHeader := map[ast.Stmt]bool{} // a for clause has room for only one statement
	for node := range ast.Preorder(file) {
		first := positions.Position(node.Pos()).Line
		switch node := node.(type) {
		case *ast.ForStmt:
			inLoopHeader[node.Init] = true
			inLoopHeader[node.Post] = true
		case *ast.AssignStmt:
			if len(node.Rhs) > 1 && !inLoopHeader[node] && !isSwap(node) {
				findings = append(findings, finding{first, "the statement assigns several expressions; give each its own line"})
			}
		case *ast.BinaryExpr:
			if node.Op == token.LOR && (isConjunction(node.X) || isConjunction(node.Y)) {
				findings = append(findings, finding{first, "the expression mixes && and ||; add parentheses, or name a part of it"})
			}
		case *ast.IfStmt:
			if !testsItsHeader(node) {
				findings = append(findings, finding{first, "the condition does not test what the if header does; move that to its own line"})
			}
		case *ast.Field:
			if node.Tag != nil {
				unwrappable[positions.Position(node.Tag.Pos()).Line] = true
			}
		case *ast.BasicLit:
			for i := range strings.Count(node.Value, "\n") {
				unwrappable[first+i+1] = true
			}
		}
	}
	for i, line := range strings.Split(string(source), "\n") {
		columns := utf8.RuneCountInString(line) + (tabColumns-1)*strings.Count(line, "\t")
		if columns > maxColumns && !unwrappable[i+1] {
			findings = append(findings, finding{i + 1, fmt.Sprintf("the line has %d columns, more than %d", columns, maxColumns)})
		}
	}
	return findings, nil
}

// isSwap accepts `a, b = b, a`, which separate statements could not say without a temporary variable.
func isSwap(s *ast.AssignStmt) bool {
	return len(s.Rhs) == 2 &&
		types.ExprString(s.Lhs[0]) == types.ExprString(s.Rhs[1]) &&
		types.ExprString(s.Lhs[1]) == types.ExprString(s.Rhs[0])
}

func isConjunction(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

// testsItsHeader accepts `if v, ok := m[k]; ok`: of the results of one expression, the condition needs to test only one.
func testsItsHeader(s *ast.IfStmt) bool {
	switch header := s.Init.(type) {
	case nil:
		return true
	case *ast.IncDecStmt:
		return contains(s.Cond, header.X)
	case *ast.AssignStmt:
		tested := 0
		for _, target := range header.Lhs {
			if contains(s.Cond, target) {
				tested++
			}
		}
		return tested >= len(header.Rhs)
	}
	return false
}

func contains(condition, target ast.Expr) bool {
	want := types.ExprString(target)
	for node := range ast.Preorder(condition) {
		if e, ok := node.(ast.Expr); ok && types.ExprString(e) == want {
			return true
		}
	}
	return false
}
