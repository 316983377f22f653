#if !__has_include(<re2/re2.h>)
#error "a library is missing: sudo apt install libre2-dev"
#endif

#include "martlet_re2.h"

#include <re2/re2.h>

#include <vector>

namespace {

martlet_re2_problem problem_of(RE2::ErrorCode code) {
    switch (code) {
    case RE2::NoError: return MARTLET_RE2_NONE;
    case RE2::ErrorBadEscape: return MARTLET_RE2_ESCAPE;
    case RE2::ErrorBadCharClass: return MARTLET_RE2_CHARACTER_CLASS;
    case RE2::ErrorBadCharRange: return MARTLET_RE2_CHARACTER_RANGE;
    case RE2::ErrorMissingBracket: return MARTLET_RE2_MISSING_BRACKET;
    case RE2::ErrorMissingParen: return MARTLET_RE2_MISSING_PARENTHESIS;
    case RE2::ErrorUnexpectedParen: return MARTLET_RE2_UNEXPECTED_PARENTHESIS;
    case RE2::ErrorTrailingBackslash: return MARTLET_RE2_TRAILING_BACKSLASH;
    case RE2::ErrorRepeatArgument: return MARTLET_RE2_REPEAT_ARGUMENT;
    case RE2::ErrorRepeatSize: return MARTLET_RE2_REPEAT_SIZE;
    case RE2::ErrorRepeatOp: return MARTLET_RE2_REPEAT_OPERATOR;
    case RE2::ErrorBadPerlOp: return MARTLET_RE2_PERL_OPERATOR;
    case RE2::ErrorBadUTF8: return MARTLET_RE2_UTF8;
    case RE2::ErrorBadNamedCapture: return MARTLET_RE2_NAMED_CAPTURE;
    case RE2::ErrorPatternTooLarge: return MARTLET_RE2_TOO_LARGE;
    default: return MARTLET_RE2_OTHER;
    }
}

}  // namespace

struct martlet_re2 {
    RE2 expression;
};

martlet_re2 *martlet_re2_compile(
    const char *expression, size_t length, int64_t max_memory, bool captures, martlet_re2_problem *problem) {
    RE2::Options options;
    options.set_log_errors(false);
    options.set_never_capture(!captures);
    options.set_max_mem(max_memory);
    auto *compiled = new martlet_re2{RE2(re2::StringPiece(expression, length), options)};
    *problem = problem_of(compiled->expression.error_code());
    if (compiled->expression.ok()) return compiled;
    delete compiled;
    return nullptr;
}

int martlet_re2_program_size(const martlet_re2 *expression) { return expression->expression.ProgramSize(); }

bool martlet_re2_matches(const martlet_re2 *expression, const char *text, size_t length) {
    const re2::StringPiece whole(text, length);
    return expression->expression.Match(whole, 0, length, RE2::ANCHOR_BOTH, nullptr, 0);
}

bool martlet_re2_occurs(const martlet_re2 *expression, const char *text, size_t length) {
    return expression->expression.Match(re2::StringPiece(text, length), 0, length, RE2::UNANCHORED, nullptr, 0);
}

int martlet_re2_group_count(const martlet_re2 *expression) {
    return expression->expression.NumberOfCapturingGroups() + 1;
}

static bool match(
    const martlet_re2 *expression, re2::StringPiece text, size_t start, RE2::Anchor anchor, martlet_re2_range *ranges) {
    std::vector<re2::StringPiece> groups(martlet_re2_group_count(expression));
    if (!expression->expression.Match(text, start, text.size(), anchor, groups.data(), groups.size())) return false;
    for (const auto &group : groups) *ranges++ = {group.data() ? size_t(group.data() - text.data()) : 0, group.size()};
    return true;
}

bool martlet_re2_groups(const martlet_re2 *expression, const char *text, size_t length, martlet_re2_range *ranges) {
    return match(expression, re2::StringPiece(text, length), 0, RE2::ANCHOR_BOTH, ranges);
}

bool martlet_re2_find(
    const martlet_re2 *expression, const char *text, size_t length, size_t start, martlet_re2_range *ranges) {
    return match(expression, re2::StringPiece(text, length), start, RE2::UNANCHORED, ranges);
}

void martlet_re2_free(martlet_re2 *expression) { delete expression; }
