classes/Node.class: Node.java
	javac -Xlint:all -Werror -d classes Node.java
