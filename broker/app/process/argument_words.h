// ArgumentWords holds a command line in the form of main()'s arguments.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace lvt::broker {

class ArgumentWords {
public:
    explicit ArgumentWords(std::vector<std::string> words) : words_(std::move(words)) {
        for (std::string& word : words_) pointers_.push_back(word.data());
        pointers_.push_back(nullptr);
    }
    ArgumentWords(const ArgumentWords&) = delete;
    ArgumentWords& operator=(const ArgumentWords&) = delete;

    int argc() const { return static_cast<int>(words_.size()); }
    /// The pointers are valid as long as this object lives.
    char** argv() { return pointers_.data(); }
    const std::vector<std::string>& words() const { return words_; }

private:
    std::vector<std::string> words_;
    std::vector<char*> pointers_;
};

}  // namespace lvt::broker
