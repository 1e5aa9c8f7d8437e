// Package doclint holds no code: its tests check the line width and the links of the Markdown.
package doclint
