"""Turns clang's syntax tree of public headers into lines of C++ that use each declaration."""

import itertools
import re
from typing import Any, Dict, Iterable, Iterator, List, NamedTuple, Optional, Tuple

Node = Dict[str, Any]

PRELUDE = """
template <typename T> T&& Some() {
  return static_cast<T&&>(*static_cast<std::remove_reference_t<T>*>(std::malloc(1)));
}
template <typename T, typename Member> void ReadAndAssign(Member& member) {
  const T& read = member;
  if constexpr (std::is_move_assignable_v<T>) member = Some<T>();
}
template <typename T> using Exactly = T;
#ifdef CLUSTERKIT_SERVICE_STATE_MACHINE_H_
struct SomeMachine : clusterkit::StateMachine {
  absl::StatusOr<std::string> Apply(const Change&) override { std::abort(); }
  absl::StatusOr<std::string> Read(clusterkit::SlotId, std::string_view) override { std::abort(); }
  Pieces Copy(clusterkit::SlotId) override { std::abort(); }
  absl::Status Restore(const Change&, bool) override { std::abort(); }
};
#endif
"""

# The members of a class template are used through one instance: its name, and its parameters.
INSTANCES = {
    "RandomId": ("NodeId", "using Tag = NodeIdTag;"),
    "CountBy": ("decltype(Metrics::frames_refused)",
                "using Enum = FrameRefusal; static constexpr size_t kSize = Self::size();"),
    "InMemory": ("InMemory<SomeMachine>", ""),
}


class Scope(NamedTuple):
    """Code stands in structs that derive from the classes around a declaration, so that the names
    in its type are found as they were in the header."""
    namespace: str
    classes: Tuple[str, ...] = ()  # What follows the name of each such struct, up to its members.
    names: Tuple[str, ...] = ()

    def name_of(self, name: str) -> str:
        return "::".join([*self.namespace.split("::")[1:], *self.names, name])

    def qualified(self, name: str) -> str:
        return f"Self::{name}" if self.classes else name

    def around(self) -> Tuple[str, str]:
        """What stands before and after uses of this scope."""
        openings = [f"struct Uses{next(_numbers)} {opening}" for opening in self.classes or ("{",)]
        return f"namespace {self.namespace} {{ {' '.join(openings)}", "}; " * len(openings) + "}"

    def use(self, name: str, member: str) -> "Use":
        return Use(self.name_of(name), self, member)

    def statement(self, name: str, code: str, result: str = "void", link: bool = False) -> "Use":
        """Most of the compiler's time goes into machine code, so only `link` asks for some."""
        used = "[[gnu::used]] " * link
        return self.use(name, f"{used}static Exactly<{result}> Run{next(_numbers)}() {{ {code} }}")


class Use(NamedTuple):
    name: str  # For messages and for conflicts.txt.
    scope: Scope
    member: str  # One line.


_numbers = itertools.count()


def children(node: Node, *kinds: str) -> List[Node]:
    return [child for child in node.get("inner", [])
            if not child.get("isImplicit") and (not kinds or child.get("kind") in kinds)]


def type_of(node: Node) -> str:
    spelling: str = node["type"]["qualType"]
    # An enum that is declared together with its member.
    return re.sub(r"\b(enum class|enum|struct) ", "", spelling)


def signature_of(function: Node) -> Tuple[str, str]:
    """The result, and what follows the parameters."""
    text, depth = type_of(function), 0
    for at, letter in enumerate(text):
        depth += (letter == "<") - (letter == ">")
        if letter == "(" and depth == 0:
            break
    return text[:at].strip(), text[text.rindex(")") + 1:]


def in_library(function: Node) -> bool:
    return not any(function.get(key) for key in ("explicitlyDefaulted", "pure")) and \
        not children(function, "CompoundStmt")


def argument_lists(function: Node) -> Iterator[List[str]]:
    """With all arguments, and without each default one."""
    parameters = children(function, "ParmVarDecl")
    required = sum("init" not in parameter for parameter in parameters)
    for count in range(required, len(parameters) + 1):
        yield [f"Some<{type_of(parameter)}>()" for parameter in parameters[:count]]


def calls(function: Node, scope: Scope, member: bool) -> Iterator[Use]:
    name, friend = function["name"], function["kind"] == "FunctionDecl"
    if function.get("explicitlyDeleted"):
        return
    link = in_library(function)
    result, qualifiers = signature_of(function)
    this = f"Some<{'const ' * ('const' in qualifiers)}Self{'' if '&&' in qualifiers else '&'}>()"
    for arguments in argument_lists(function):
        if operator := re.fullmatch(r"operator(==|<=>|<|<<|\+|-)", name):
            operands = [this] * member + arguments
            yield scope.statement(name, f"(void)({operator[1].join(operands)});", link=link)
            continue
        callee = f"{this}.{name}" if member else name if friend else scope.qualified(name)
        use = "(void)" if result == "void" else "return "
        yield scope.statement(name, f"{use}{callee}({', '.join(arguments)});", result, link)


def override(method: Node) -> str:
    result, qualifiers = signature_of(method)
    parameters = ", ".join(map(type_of, children(method, "ParmVarDecl")))
    return f"Exactly<{result}> {method['name']}({parameters}){qualifiers} override;"


def public_members(record: Node) -> Iterator[Node]:
    public = record["tagUsed"] == "struct"
    for member in children(record):
        if member["kind"] == "AccessSpecDecl":
            public = member["access"] == "public"
        elif member["kind"] == "FriendDecl":
            yield from children(member, "FunctionDecl")
        elif public:
            yield member


def opening_for(record: Node, spelling: str, parameters: str) -> str:
    if not children(record, "FinalAttr"):
        return f": {spelling} {{ using Self = {spelling}; {parameters}"
    types = [member["name"] for member in public_members(record)
             if member["kind"] in ("CXXRecordDecl", "EnumDecl", "TypeAliasDecl")]
    return f"{{ using Self = {spelling}; " + " ".join(f"using {t} = Self::{t};" for t in types)


def record_uses(record: Node, outer: Scope, spelling: Optional[str] = None,
                parameters: str = "") -> Iterator[Use]:
    if not record.get("completeDefinition") or "name" not in record:
        return
    name = record["name"]
    opening = opening_for(record, spelling or name, parameters)
    scope = Scope(outer.namespace, (*outer.classes, opening), (*outer.names, name))
    traits = record["definitionData"]
    members = list(public_members(record))
    yield outer.statement(name, f"(void)sizeof({spelling or name});")
    # An anonymous union is filled by its first member, and each of its members is used.
    unions = {member["id"]: children(member, "FieldDecl") for member in members
              if member.get("tagUsed") == "union" and "name" not in member}
    fields = [unions.get(member["id"], [member])[0] for member in members
              if member["kind"] == "FieldDecl" or member["id"] in unions]
    members += itertools.chain(*unions.values())
    if traits.get("isAggregate") and fields and not record.get("bases") and not spelling:
        values = [f"Some<{type_of(field)}>()" for field in fields]
        named = [f".{field['name']} = {value}" for field, value in zip(fields, values)]
        yield scope.statement("{by position}", f"Self filled{{{', '.join(values)}}};")
        yield scope.statement("{by name}", f"Self filled{{{', '.join(named)}}};")
        # The default constructor of a StatusOr is explicit, so no release allowed this with one.
        if not any(field["type"].get("desugaredQualType", type_of(field)).startswith(
                "absl::StatusOr") and not field.get("hasInClassInitializer") for field in fields):
            yield scope.statement("{empty}", "Self filled{};")
    virtual = [member for member in members
               if member["kind"] == "CXXMethodDecl" and member.get("virtual")]
    constructors = children(record, "CXXConstructorDecl")
    derivable = not children(record, "FinalAttr") and all(c in members for c in constructors)
    if virtual and derivable:
        # A function that has become pure, or a new pure one, would leave a user's class abstract.
        own = " ".join(override(method) for method in virtual if not method.get("pure"))
        pure = " ".join(override(method) for method in virtual if method.get("pure"))
        yield scope.use("{overridden}", f"struct All : Self {{ {own} }}; struct Few : Self "
                        f"{{ {pure} }}; static_assert(!std::is_abstract_v<Few>);")
    for member in members:
        if member["kind"] != "CXXConstructorDecl":
            yield from uses_of(member, scope)
        elif not traits.get("isAbstract") and not member.get("explicitlyDeleted"):
            for arguments in argument_lists(member):
                yield scope.statement(name, f"delete new Self({', '.join(arguments)});",
                                      link=in_library(member))


def enum_uses(enum: Node, scope: Scope) -> Iterator[Use]:
    number = -1
    for constant in children(enum, "EnumConstantDecl"):
        given = re.search(r"'value': '(\d+)'", str(constant.get("inner", "")))
        number = int(given[1]) if given else number + 1
        name = f"{enum['name']}::{constant['name']}"
        yield scope.statement(name, f"(void){name};")
        yield scope.use(f"{name} = {number}", f"static_assert(int({name}) == {number});")


def uses_of(node: Node, scope: Scope) -> Iterator[Use]:
    kind, name = node["kind"], node.get("name", "")
    if "parentDeclContextId" in node and not scope.classes:
        return  # A member that is defined outside of its class.
    if kind == "NamespaceDecl" and name != "internal":
        for child in children(node):
            yield from uses_of(child, Scope(f"{scope.namespace}::{name}"))
    elif kind == "CXXRecordDecl":
        yield from record_uses(node, scope)
    elif kind == "ClassTemplateDecl":
        yield from record_uses(children(node, "CXXRecordDecl")[0], scope, *INSTANCES[name])
    elif kind == "EnumDecl":
        yield from enum_uses(node, scope)
    elif kind in ("FunctionDecl", "CXXMethodDecl"):
        yield from calls(node, scope, kind == "CXXMethodDecl" and "storageClass" not in node)
    elif kind == "CXXConversionDecl":
        yield scope.statement(name, f"(void)static_cast<{signature_of(node)[0]}>(Some<Self&>());")
    elif kind == "FunctionTemplateDecl" and name.startswith("operator clusterkit::CountBy"):
        yield scope.statement(name, "CountBy<Enum, kSize - 1> fewer = Some<Self&>();")
    elif kind == "FunctionTemplateDecl" and scope.classes:
        yield scope.use(name, f"using Self::{name};")
    elif kind == "FunctionTemplateDecl":
        yield scope.statement(name, f"using {scope.namespace}::{name};")
    elif kind == "FieldDecl":
        yield scope.statement(name, f"ReadAndAssign<{type_of(node)}>(Some<Self&>().{name});")
    elif kind == "VarDecl":
        yield scope.statement(
            name, f"const Exactly<{type_of(node)}>& read = {scope.qualified(name)};")
    elif kind == "TypeAliasDecl":
        # A variant may gain alternatives, but each one that it had is taken.
        variant = re.fullmatch(r"std::variant<(.*)>", type_of(node))
        for source in variant[1].split(", ") if variant else [type_of(node)]:
            yield scope.use(name, f"static_assert(std::is_convertible_v<{source}, {name}>);")


def uses_in(namespaces: Iterable[Node]) -> Iterator[Use]:
    for namespace in namespaces:
        for child in children(namespace):
            yield from uses_of(child, Scope("clusterkit"))
