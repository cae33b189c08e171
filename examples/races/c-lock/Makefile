node: node.c
	cc -O2 -g -Wall -Wextra -pthread -o node node.c
