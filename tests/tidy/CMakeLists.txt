leveret_command_test(HouseRules COMMAND /usr/bin/python3 house_rules.py LABELS quick tidy)
leveret_python_test(HouseRulesTest house_rules_test LABELS quick tidy)
leveret_python_test(Documents documents_test LABELS docs quick tidy)
