// Rewrites source that other parsers take into source of the same meaning that libprotobuf 3.21 takes.
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include "internal.h"

namespace martlet {
namespace {

using google::protobuf::io::Tokenizer;
using std::string;
using Token = Tokenizer::Token;
using Tokens = std::vector<Token>;

// A token that is new or changed has no end, so that nothing is written right behind it.
constexpr int no_end = -1;

class Rewriter : google::protobuf::io::ErrorCollector {
public:
    string rewritten(const string &source) {
        google::protobuf::io::ArrayInputStream input(source.data(), static_cast<int>(source.size()));
        Tokenizer tokenizer(&input, this);
        while (tokenizer.Next()) input_.push_back(tokenizer.current());
        while (next_ < input_.size()) {
            if (is(next_, "=") && is(next_ + 1, "[") && expand_list()) continue;
            add(input_[next_++]);
        }
        return is_changed_ && !is_malformed_ ? text() : source;
    }

private:
    // A wrong escape is still there afterwards, for the parser to find.
    void AddError(int, int, const string &message) override {
        if (message.find("escape sequence") == string::npos) is_malformed_ = true;
    }

    bool is(size_t index, const char *text) const { return index < input_.size() && input_[index].text == text; }

    // Whether the output's token that so many others follow has this text.
    bool was(size_t distance, const char *text) const {
        return distance < output_.size() && output_[output_.size() - 1 - distance].text == text;
    }

    void add(Token token) {
        const string original = token.text;
        const bool is_negative = was(0, "-") && was(1, "=");
        if (token.type == Tokenizer::TYPE_STRING) {
            for (size_t index = 0; index + 1 < token.text.size(); index++) {
                if (token.text[index] == '\\' && token.text[++index] == 'X') token.text[index] = 'x';
            }
        } else if (is_negative && token.text == "inf") {
            token.text = "1e999";
        } else if (is_negative && token.text == "nan") {
            output_.pop_back();
            is_changed_ = true;
        } else if (token.type == Tokenizer::TYPE_INTEGER && token.text[0] != '0' && (is_negative || was(0, "="))) {
            const uint64_t largest = is_negative ? uint64_t{1} << 63 : UINT64_MAX;
            uint64_t value;
            if (!Tokenizer::ParseInteger(token.text, largest, &value)) token.text += ".0";
        }
        if (token.text != original) {
            token.end_column = no_end;
            is_changed_ = true;
        }
        output_.push_back(token);
    }

    // Wire, the parser of Confluent's registry, takes `name = [a, b]` for setting a repeated option twice.
    bool expand_list() {
        std::vector<Tokens> values;
        size_t end = next_ + 2;
        for (int depth = 0; depth > 0 || !is(end, "]"); end++) {
            if (end >= input_.size()) return false;
            const bool is_separator = depth == 0 && is(end, ",");
            if (end == next_ + 2 || (depth == 0 && is(end - 1, ","))) values.emplace_back();
            if (!is_separator) values.back().push_back(input_[end]);
            depth += is(end, "{") - is(end, "}");
        }
        // The name, with the word `option` if it is a statement.
        Tokens head;
        while (!output_.empty() && !was(0, "[") && !was(0, ",") && !was(0, ";") && !was(0, "{") && !was(0, "}")) {
            head.push_back(output_.back());
            output_.pop_back();
        }
        std::reverse(head.begin(), head.end());
        head.push_back(input_[next_]);
        const bool is_statement = !was(0, "[") && !was(0, ",");
        if (is_statement && head[0].text != "option") is_malformed_ = true;
        Token separator = input_[next_];
        separator.text = is_statement ? ";" : ",";
        for (const Tokens &value : values) {
            if (&value != &values[0]) output_.push_back(separator);
            output_.insert(output_.end(), head.begin(), head.end());
            output_.back().end_column = no_end;
            for (const Token &token : value) add(token);
        }
        next_ = end + 1;
        if (values.empty()) remove_punctuation_of_an_option();
        is_changed_ = true;
        return true;
    }

    void remove_punctuation_of_an_option() {
        if (is(next_, ";") || is(next_, ",")) {
            next_++;
        } else if (is(next_, "]") && !output_.empty()) {
            if (was(0, "[")) next_++;
            output_.pop_back();
        }
    }

    // Tokens keep their lines, and their columns where possible, so that errors name the right place.
    string text() const {
        string text;
        int line = 0, column = 0;
        const Token *previous = nullptr;
        for (const Token &token : output_) {
            for (; line < token.line; line++, column = 0) text += '\n';
            const bool touches = column == 0 || (previous->line == token.line && previous->end_column == token.column);
            const int gap = std::max(token.column - column, touches ? 0 : 1);
            text.append(gap, ' ').append(token.text);
            column += gap + static_cast<int>(token.text.size());
            previous = &token;
        }
        return text;
    }

    Tokens input_, output_;
    size_t next_ = 0;
    bool is_changed_ = false, is_malformed_ = false;
};

}  // namespace

string rewritten_for_library(const string &source) {
    const bool has_byte_order_mark = source.compare(0, 3, "\xef\xbb\xbf") == 0;
    return Rewriter().rewritten(source.substr(has_byte_order_mark ? 3 : 0));
}

}  // namespace martlet
